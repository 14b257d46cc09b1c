// A slot move carries no undone write. Two pairs of shards pass all slots to and fro in small steps. Between the steps
// both get the same random requests, but in the second pair those that fail do so at once. The receivers must get the
// same keys. The steps may differ, since their number depends on timers.
// UNDO_SECONDS runs fresh seeds for so long, UNDO_SEED one seed.
// Tier: ci
import { expect, test } from 'vitest';
import { ownershipOf } from '../../../../src/features/shards/machine/part.ts';
import { ManualShards, type Sent } from '../../../features/slots/manual-shards.ts';
import { keeperOf } from '../../../lib/features.ts';
import type { ManualNode } from '../../../server/manual-node.ts';
import type { ReplyValue } from '../../recorded-reply.ts';
import { type Action, type Call, isRequest, isScript, type Request, SCRIPT_BYTES_MAX, twinOf } from './actions.ts';
import { align, askOn, commandsOf, withoutBlocking } from './clients.ts';
import { episodeOfEveryWrite } from './episodes.ts';
import { assertSameKeys } from './inspection.ts';
import type { Fault } from './machines.ts';
import { IS_FIXED, seedsOr, TIMEOUT_MS } from './seeds.ts';
import { expectNoFault } from './shrink.ts';

/** Many of an episode's values are larger than such a step, and so move with their effects. */
const STEP_SIZE = { bytes: 2000, keys: 8, keysExamined: 8 };
const REQUESTS_PER_STEP = 3;
/** Time in which both pairs remove the keys that expired while their clocks differed. */
const EXPIRY_MS = 300;

/** Puts all keys of a request into one slot, as a shard demands. Fields with such names get the tag too. */
function inOneSlot(request: Request): Request {
  const tagged = (call: Call): Call =>
    call.map((arg) => (typeof arg === 'string' && /^(?:[a-z]{1,3}\d|price)$/.test(arg) ? `{t}${arg}` : arg));
  const parts = request.parts.map((part) =>
    isScript(part) ? { ...part, calls: part.calls.map(tagged) } : tagged(part),
  );
  return { ...request, parts };
}

class Pair {
  readonly shards = new ManualShards({ a: '0-16383', b: '' });
  #owner = 'a';

  constructor() {
    for (const [name, { server }] of this.shards.nodes) {
      keeperOf(server).source.stepSize = STEP_SIZE;
      this.shards.ask(name, ['CONFIG', 'SET', 'script-bytes-max', SCRIPT_BYTES_MAX]);
    }
  }

  /** Node that has the slots. */
  get node(): ManualNode {
    return this.shards.node(this.#owner);
  }

  ask(calls: readonly Call[]): ReplyValue {
    const { node } = this;
    const socket = node.connect();
    const reply = askOn(node, socket, calls, () => node.commitAll());
    socket.destroy();
    return reply;
  }

  get #receiver(): string {
    return this.#owner === 'a' ? 'b' : 'a';
  }

  /** Begins a move or goes on with it, until another step is on its way. Returns that, or undefined at the move's end. */
  advance(): Sent | undefined {
    const { shards } = this;
    const ownership = ownershipOf(this.node.machine);
    const [last] = shards.sent;
    if (ownership.move === undefined)
      expect(this.ask([['HOLDFAST', 'MOVESLOTS', this.#receiver, '0-16383']])).toBe('OK');
    const isOpenStep = (sent: Sent | undefined): boolean =>
      sent !== last && sent?.args[1] === 'RECEIVE' && ownership.giving?.isClosed === false;
    shards.runUntil(() => ownership.move === undefined || isOpenStep(shards.sent[0]));
    return ownership.move === undefined ? undefined : shards.sent[0];
  }

  finishMove(): void {
    this.shards.runToEnd();
    this.#owner = this.#receiver;
  }

  abandon(): void {
    for (const { machine } of this.shards.nodes.values()) machine.abandon();
  }
}

class Counts {
  undoneInMoves = 0;
  largeSteps = 0;
  endedMoves = 0;
}

function runOnPairs(actions: readonly Action[], counts: Counts): Fault | undefined {
  const [pair, other] = [new Pair(), new Pair()];
  const alignAll = (afterMs: number): void =>
    align([...pair.shards.nodes.values(), ...other.shards.nodes.values()], afterMs);
  const send = (request: Request): void => {
    alignAll(request.afterMs);
    const reply = pair.ask(commandsOf(request, ''));
    other.ask(commandsOf(twinOf(request, reply).request, ''));
    const isMoving = ownershipOf(pair.node.machine).giving !== undefined;
    if (isMoving && JSON.stringify(reply, ['error'])?.includes('were undone')) counts.undoneInMoves++;
  };
  const finishMoves = (): void => {
    for (const each of [pair, other]) each.finishMove();
    counts.endedMoves++;
    alignAll(EXPIRY_MS);
    assertSameKeys(pair.node.machine.keyspace, other.node.machine.keyspace, () => true);
  };
  const advance = (): void => {
    const steps = [pair.advance(), other.advance()];
    if (steps[0]?.args.includes('LARGE') === true) counts.largeSteps++;
    if (steps.includes(undefined)) finishMoves();
  };
  let begun = 0;
  try {
    while (begun < actions.length) {
      const action = actions[begun++]!;
      // The replies that ONCE keeps would differ.
      if (isRequest(action)) send({ ...inOneSlot(withoutBlocking(action)), hasId: false });
      if (begun % REQUESTS_PER_STEP === 0) advance();
    }
    if (ownershipOf(pair.node.machine).move !== undefined) finishMoves();
    return undefined;
  } catch (thrown) {
    return { actions: begun, thrown };
  } finally {
    for (const each of [pair, other]) each.abandon();
  }
}

test('a slot move carries no trace of failed scripts and transactions', { timeout: TIMEOUT_MS }, async () => {
  const counts = new Counts();
  for (const seed of seedsOr([0]))
    await expectNoFault(`UNDO_SEED=${seed}`, episodeOfEveryWrite(seed), (actions) => runOnPairs(actions, counts));
  if (!IS_FIXED) return;
  expect(counts.undoneInMoves).toBeGreaterThan(50);
  expect(counts.largeSteps).toBeGreaterThan(10);
  expect(counts.endedMoves).toBeGreaterThan(0);
});
