// Steps of moves on slow and on dead links, as their sender sees them.
import { expect, test } from 'vitest';
import { OperationalError } from '../../../src/base/errors.ts';
import { begun, type Job } from '../../../src/base/job.ts';
import { KiB } from '../../../src/base/limits.ts';
import { StepSender } from '../../../src/features/shards/server/step-sender.ts';
import type { RespValue } from '../../../src/resp/reply-parser.ts';
import type { Connection } from '../../../src/server/links/connection.ts';
import { ManualJobs, WAITS } from '../../lib/manual-jobs.ts';

const OK: RespValue = { kind: 'simple', text: 'OK' };
const STEP = ['HOLDFAST', 'RECEIVE', new Uint8Array(512 * KiB)];
const line = (arrivedBytes: number): RespValue => ({
  kind: 'bulk',
  bytes: Buffer.from(`id=7 addr=127.0.0.1:5000 laddr=127.0.0.1:6379 fd=9 name= qbuf=${arrivedBytes} qbuf-free=0\n`),
});

class ManualConnection implements Connection {
  readonly address = 'receiver';
  readonly localHost = '';
  closed = false;
  silenceMs = 0;
  answer: (reply: RespValue | OperationalError) => void = () => undefined;

  ask([name]: readonly unknown[], done: ManualConnection['answer']): void {
    if (name === 'CLIENT') done(line(0));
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

/** Gives the leader's answer to the question how much has arrived; undefined: it gives none. */
type Check = (nowMs: number) => RespValue | OperationalError | undefined;

function link(check: Check) {
  const jobs = new ManualJobs();
  const connections: ManualConnection[] = [];
  const connect = (): Job<Connection> =>
    begun((done) => done(connections[connections.push(new ManualConnection()) - 1]!));
  const ask = (): Job<RespValue> =>
    begun((done) => {
      const answer = check(jobs.clock.nowMs);
      if (answer !== undefined) done(answer);
    });
  const sender = new StepSender(jobs, { ask, connect });
  return { connections, clock: jobs.clock, send: () => jobs.start(sender.send('to', STEP)) };
}

test('a step takes as long as its bytes keep arriving, and the next one uses its connection', () => {
  const { connections, clock, send } = link((nowMs) => line(nowMs));
  for (const seconds of [120, 0]) {
    const outcomeAfter = send();
    expect(outcomeAfter(1000 * seconds)).toBe(WAITS);
    connections[0]!.answer(OK);
    expect([outcomeAfter(), connections.length, connections[0]!.silenceMs]).toEqual([OK, 1, 0]);
  }
  clock.pass(3000);
  expect(connections[0]!.closed).toBe(true);
});

test.each<[string, Check]>([
  ['its bytes stand still', () => line(100)],
  ['another member leads, which has no such client', () => ({ kind: 'bulk', bytes: new Uint8Array(0) })],
  ['the shard cannot be reached', () => new OperationalError('PEER', 'no answer')],
  ['the shard is silent', () => undefined],
])('a step fails within seconds if %s', (_, check) => {
  expect(link(check).send()(5000)).toBeInstanceOf(OperationalError);
});
