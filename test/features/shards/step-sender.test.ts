// Steps of moves on slow and on dead links, as their sender sees them.
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { OperationalError } from '../../../src/base/errors.ts';
import { KiB } from '../../../src/base/limits.ts';
import { StepSender } from '../../../src/features/shards/server/step-sender.ts';
import type { RespValue } from '../../../src/resp/reply-parser.ts';
import type { Connection } from '../../../src/server/links/connection.ts';
import { ManualClock } from '../../server/manual-node.ts';

const OK: RespValue = { kind: 'simple', text: 'OK' };
const STEP = ['HOLDFAST', 'RECEIVE', new Uint8Array(512 * KiB)];
const line = (port: number, arrivedBytes: number): RespValue => ({
  kind: 'bulk',
  bytes: Buffer.from(`id=7 addr=127.0.0.1:${port} laddr=127.0.0.1:6379 fd=9 name= qbuf=${arrivedBytes} qbuf-free=0\n`),
});

class ManualConnection implements Connection {
  readonly address = 'receiver';
  readonly localHost = '';
  closed = false;
  silenceMs = 0;
  answer: (reply: RespValue | OperationalError) => void = () => undefined;

  ask([name]: readonly unknown[], done: ManualConnection['answer']): void {
    if (name === 'CLIENT') done(line(5000, 0));
    else this.answer = done;
  }

  limitSilence(ms: number): void {
    this.silenceMs = ms;
  }

  close(): void {
    this.closed = true;
    this.answer(new OperationalError('PEER', 'closed'));
  }
}

/** `check`: the leader's answer to the question how much has arrived. */
function link(check: (nowMs: number) => Promise<RespValue>) {
  const clock = new ManualClock();
  const connections: ManualConnection[] = [];
  const connect = (): Promise<Connection> =>
    Promise.resolve(connections[connections.push(new ManualConnection()) - 1]!);
  const sender = new StepSender({ ask: () => check(clock.nowMs), connect }, clock);
  const pass = async (seconds: number): Promise<void> => {
    await nextTurn();
    for (let i = 0; i < seconds; i++) {
      clock.pass(1000);
      await nextTurn();
    }
  };
  return { connections, pass, send: () => sender.send('to', STEP).catch(() => 'failed') };
}

test('a step takes as long as its bytes keep arriving, and the next one uses its connection', async () => {
  const { connections, pass, send } = link((nowMs) => Promise.resolve(line(5000, nowMs)));
  for (const seconds of [120, 0]) {
    const sent = send();
    await pass(seconds);
    connections[0]!.answer(OK);
    expect([await sent, connections.length, connections[0]!.silenceMs]).toEqual([OK, 1, 0]);
  }
  await pass(3);
  expect(connections[0]!.closed).toBe(true);
});

test.each<[string, (nowMs: number) => Promise<RespValue>]>([
  ['its bytes stand still', () => Promise.resolve(line(5000, 100))],
  ['another member leads, whose client has that id', (nowMs) => Promise.resolve(line(5001, nowMs))],
  ['the shard cannot be reached', () => Promise.reject(new Error('no answer'))],
  ['the shard is silent', () => new Promise(() => undefined)],
])('a step fails within seconds if %s', async (_, check) => {
  const { pass, send } = link(check);
  const sent = send();
  await pass(5);
  expect(await Promise.race([sent, nextTurn('waits')])).toBe('failed');
});
