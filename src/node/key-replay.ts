// Has the archive replayed for the console's history of a key (src/cli/key/console-replay.ts). Each question gets a
// process of its own, so that the user can stop it.
import type { Replay, ReplayAnswer, ReplayProgress, ReplayQuestion } from '../server/console/key-history.ts';
import { type ProcessEnd, ReplayProcess } from './replay-process.ts';
import type { NodeStore } from './store-options.ts';

export interface ReplayOrder {
  readonly question: ReplayQuestion;
  readonly store: NodeStore;
  readonly clusterId: string;
  /** '' if there is none. */
  readonly auditFile: string;
}

function endText({ error, code, signal }: ProcessEnd): string {
  if (error !== undefined) return `failed: ${error}`;
  return signal === 'SIGKILL' ? 'was killed, probably for lack of memory' : `ended with ${signal ?? code}`;
}

export function startKeyReplay(order: ReplayOrder): Replay {
  const child = new ReplayProcess<ReplayOrder, ReplayAnswer, ReplayProgress>(['key-replay']);
  let progress: ReplayProgress | undefined;
  let answer: ReplayAnswer | undefined;
  const finish = (last: ReplayAnswer): void => {
    answer ??= last;
    child.kill();
  };
  child.ask(order, { answer: finish, progress: (latest) => (progress = latest) });
  return {
    answer: child.ended.then((end) => answer ?? { kind: 'error', text: `The replay ${endText(end)}.` }),
    progress: () => progress,
    stop: () => finish({ kind: 'error', text: 'The replay was stopped.' }),
  };
}
