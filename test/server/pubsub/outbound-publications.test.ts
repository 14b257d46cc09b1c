// The queue of publications for other nodes: its limit counts their memory, and nothing else.
import { expect, test } from 'vitest';
import { MiB } from '../../../src/base/limits.ts';
import { decodePubSubMessage } from '../../../src/server/pubsub/messages.ts';
import { OutboundPublications } from '../../../src/server/pubsub/outbound-publications.ts';

/** Returns a queue with one receiver. `floorOnReturn` returns the first number that was kept while it was away. */
function queue() {
  let sent: Uint8Array | undefined;
  const outbound = new OutboundPublications({
    node: 1,
    boot: 1,
    monotonicMs: () => 0,
    endOfTurn: (close) => close(),
    send: (_to, bytes) => void (sent ??= bytes),
    answered: () => 0,
    deliveredBy: () => 0,
  });
  const connect = (isConnected: boolean): void => outbound.setReceivers([{ id: 2, isConnected }]);
  connect(false);
  return {
    outbound,
    publish: (bytes: number): number =>
      outbound.add({ index: 0, kind: 'channel', channel: new Uint8Array(1), message: new Uint8Array(bytes) }),
    floorOnReturn: (): number => {
      connect(true);
      return (decodePubSubMessage(sent!) as { floor: number }).floor;
    },
  };
}

test('publications are dropped once they fill the queue together with their objects', () => {
  const { publish, floorOnReturn } = queue();
  // Their bytes alone take 55 MiB.
  for (let i = 0; i < 24_000; i++) publish(2400);
  const floor = floorOnReturn();
  expect(floor).toBeGreaterThan(1);
  expect(floor).toBeLessThan(3000);
});

test('small publications are kept after a large one has made the buffer of the encoder grow', () => {
  const { outbound, publish, floorOnReturn } = queue();
  outbound.acknowledged(2, publish(40 * MiB));
  for (let i = 0; i < 3; i++) publish(10);
  expect(floorOnReturn()).toBe(2);
});
