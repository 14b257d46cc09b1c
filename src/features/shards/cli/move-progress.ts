// Shows how moves of slots go on: as one bar on a terminal, and otherwise as a line for each change.
import { bar, print, ProgressLine } from '../../../platform/terminal.ts';
import type { Progress } from './orders.ts';
import type { Order } from './rebalance-plan.ts';

/** Reports each order's progress whenever its line changes. */
export function progressLines(report: (line: string) => void): Progress {
  const reported = new Map<Order, string>();
  return (order, moved, hindrance) => {
    const { from, to, slots } = order;
    const line = `${from} to ${to}: ${moved} of ${slots.size} slots${hindrance === undefined ? '' : `; ${hindrance}`}`;
    if (line !== reported.get(order)) report(line);
    reported.set(order, line);
  };
}

/** Runs `work`, and shows the progress that it reports for these orders. */
export async function showingProgress(
  orders: readonly Order[],
  work: (progress: Progress) => Promise<void>,
): Promise<void> {
  if (!process.stdout.isTTY || !process.stderr.isTTY) return work(progressLines(print));
  const line = new ProgressLine();
  const lasting = progressLines((text) => {
    line.clear();
    print(text);
  });
  const total = orders.reduce((sum, { slots }) => sum + slots.size, 0);
  const done = new Map<Order, number>();
  try {
    await work((order, moved, hindrance) => {
      done.set(order, moved);
      if (hindrance !== undefined || moved === order.slots.size) lasting(order, moved, hindrance);
      const all = [...done.values()].reduce((sum, count) => sum + count, 0);
      line.show(() => bar(all, total, `${all} of ${total} slots`));
    });
  } finally {
    line.clear();
  }
}
