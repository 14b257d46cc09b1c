// Nobody sees undone writes. Two primaries get the same random requests, but on the second those that fail do so at
// once. Their replicas, standbys, subscribers, change streams, indexes, blocked clients and watchers must see the same.
// UNDO_SECONDS runs fresh seeds for so long, UNDO_SEED one seed.
// Tier: ci
import { expect, test } from 'vitest';
import { Prng } from '../../../../src/base/prng.ts';
import { commandFrame } from '../../../../src/resp/frame.ts';
import { type Region, Regions } from '../../../features/standby/regions.ts';
import type { ManualSocket } from '../../../server/manual-node.ts';
import { differenceOf, observed } from '../../../server/effects/observed.ts';
import { WRITES } from '../../../snapshots/any-command.ts';
import type { ReplyValue } from '../../recorded-reply.ts';
import { type Action, type Call, callsOf, errorIn, isRequest, type Request } from './actions.ts';
import { SCRIPT_BYTES_MAX, twinOf } from './actions.ts';
import { align, askOn, commandsOf, withoutBlocking } from './clients.ts';
import { DATABASES, episodeOfEveryWrite, SCRIPT_WRITES, START_MS } from './episodes.ts';
import { assertEqual, assertSameKeys } from './inspection.ts';
import { type Fault, partsText, replyText } from './machines.ts';
import { IS_FIXED, seedsOr, TIMEOUT_MS } from './seeds.ts';
import { expectNoFault } from './shrink.ts';

const EIGHT = [0, 1, 2, 3, 4, 5, 6, 7];
const FIELDS = ['f0', 'f1', 'f2', 'f3'];
const INDEXES: readonly Call[] = [
  ['FT.CREATE', 'hashes', 'SCHEMA', ...FIELDS.flatMap((field) => [field, 'TAG'])],
  ['FT.CREATE', 'documents', 'ON', 'JSON', 'SCHEMA', '$.n', 'AS', 'n', 'NUMERIC', '$.s', 'AS', 's', 'TAG'],
];
const search = (index: string, query: string): Call => ['FT.SEARCH', index, query, 'NOCONTENT', 'LIMIT', 0, 100];
const QUERIES: readonly Call[] = [
  ...FIELDS.map((field) => ['FT.TAGVALS', 'hashes', field]),
  ...[search('hashes', '*'), search('documents', '*'), search('documents', '@n:[1 1]')],
  ['FT.TAGVALS', 'documents', 's'],
];
/** Commands with which clients wait for ever, on one key of each kind, so that the others keep their elements. */
const WAITS: readonly Call[] = [
  ['BLPOP', 'l6', 'l7', 0],
  ['BLMOVE', 'l5', 'l4', 'LEFT', 'RIGHT', 0],
  ['BZPOPMIN', 'z6', 'z7', 0],
  ['XREAD', 'BLOCK', 0, 'STREAMS', ...EIGHT.map((i) => `x${i}`), ...EIGHT.map(() => '$')],
  ['XREADGROUP', 'GROUP', 'g1', 'waiter', 'COUNT', 1, 'BLOCK', 0, 'STREAMS', 'x7', '>'],
];
const KEY = /^[a-z]{1,3}\d$/;

/** A primary, its standby, and clients that observe both. */
class Site {
  readonly regions = new Regions();
  readonly primary = this.#add('primary');
  readonly standby = this.#add('standby');
  readonly #client = this.primary.node.connect();
  readonly #reader = this.primary.node.connect();
  readonly #watcher = this.primary.node.connect();
  readonly #replica = this.primary.node.connect();
  readonly #subscriber = this.primary.node.connect();
  readonly #standbySubscriber = this.standby.node.connect();
  readonly #waiters = WAITS.map((call) => ({ call, socket: this.primary.node.connect(), isWaiting: false }));
  #position = '$';

  #add(name: string): Region {
    return this.regions.add(name, '--notify-keyspace-events', 'KEAnocS', '--databases', String(DATABASES));
  }

  async start(): Promise<void> {
    for (const call of [['CONFIG', 'SET', 'script-bytes-max', SCRIPT_BYTES_MAX], ...INDEXES])
      expect(this.ask(call)).toBe('OK');
    await this.regions.becomeStandby(this.standby, this.primary);
    this.#replica.send('SYNC');
    this.primary.node.clock.pass(100);
    expect(this.#replica.take()).toContain('REDIS');
    for (const socket of [this.#subscriber, this.#standbySubscriber]) socket.send('PSUBSCRIBE *');
    this.#subscriber.send('SSUBSCRIBE abc 1 12');
    this.#changes();
  }

  #ask(socket: ManualSocket, calls: readonly Call[]): ReplyValue {
    return askOn(this.primary.node, socket, calls, () => this.primary.commit());
  }

  ask(...calls: readonly Call[]): ReplyValue {
    return this.#ask(this.#client, calls);
  }

  /** Has the blocking clients wait, and the watcher watch these keys. */
  prepare(db: number, keys: readonly string[]): void {
    for (const waiter of this.#waiters) {
      if (!waiter.isWaiting) waiter.socket.sendBytes(commandFrame(waiter.call));
      waiter.isWaiting = true;
    }
    this.primary.commit();
    this.#ask(this.#watcher, [
      ['SELECT', db],
      ['WATCH', 'price', ...keys],
    ]);
  }

  send(request: Request, id: string): ReplyValue {
    return this.ask(['SELECT', request.db], ...commandsOf(request, id));
  }

  /** Returns the changes since the last call, without their positions. */
  #changes(): ReplyValue[] {
    const command = ['HOLDFAST', 'CHANGES', 'FROM', this.#position, 'COUNT', 100_000, 'VALUES'];
    const [next, changes] = this.#ask(this.#reader, [command]) as [string, ReplyValue[][]];
    this.#position = next;
    return changes.map((change) => change.slice(2));
  }

  /** Returns what each observer of the primary has seen since the last call. */
  seen(): Map<string, string> {
    const waits = this.#waiters.map((waiter) => {
      if (waiter.socket.received !== '') waiter.isWaiting = false;
      return waiter.socket.take();
    });
    const isAborted = this.#ask(this.#watcher, [['MULTI'], ['INCR', 'watcher'], ['EXEC']]) === null;
    const found = QUERIES.map((query) => (this.#ask(this.#reader, [query]) as ReplyValue[]).map(String).sort());
    return new Map([
      ['blocked clients', waits.join()],
      ['watcher', isAborted ? 'aborted' : ''],
      ['indexes', JSON.stringify(found)],
      ['change stream', JSON.stringify(this.#changes())],
      ['replica', this.#replica.take()],
      ['subscriber', this.#subscriber.take()],
    ]);
  }

  /** Waits for the standby, compares it with the primary, and returns what its subscriber has heard. */
  async seenOnStandby(): Promise<string> {
    await this.regions.caughtUp(this.standby, this.primary);
    expect(differenceOf(observed(this.primary.node.machine), observed(this.standby.node.machine))).toBeUndefined();
    expect(this.standby.state.role).toMatchObject({ copies: 1 });
    expect(this.regions.all.flatMap(({ node }) => node.threw)).toEqual([]);
    return this.#standbySubscriber.take();
  }

  abandon(): void {
    for (const { node } of this.regions.all) node.machine.abandon();
  }
}

/** Runs a request on both sites. Returns the names of the observers that have seen something. */
function compareAfter(request: Request, site: Site, other: Site): string[] {
  const keys = callsOf(request).flatMap((call) => call.filter((arg) => KEY.test(String(arg))).map(String));
  const nodes = [site.primary.node, other.primary.node];
  align(nodes, request.afterMs);
  for (const each of [site, other]) each.prepare(request.db, keys.slice(0, 20));
  align(nodes, 0);
  const { clock, machine } = site.primary.node;
  const id = `${clock.wallMs()}-${machine.appliedIndex}`;
  const reply = site.send(request, id);
  const twin = twinOf(request, reply);
  const expected = other.send(twin.request, id);
  assertEqual('the reply', replyText(request, twin, reply), replyText(request, twin, expected));
  assertSameKeys(machine.keyspace, other.primary.node.machine.keyspace, (name) => keys.includes(name));
  align(nodes, 0);
  const [seen, wanted] = [site.seen(), other.seen()];
  for (const [observer, text] of seen) assertEqual(`the view of the ${observer}`, text, wanted.get(observer)!);
  return [...seen].filter(([, text]) => /\w/.test(text)).map(([observer]) => observer);
}

async function runOnSites(actions: readonly Action[], alerted = new Set<string>()): Promise<Fault | undefined> {
  const sites = [new Site(), new Site()] as const;
  const compareStandbys = async (): Promise<void> => {
    const heard = await sites[0].seenOnStandby();
    assertEqual("the view of the standby's subscriber", heard, await sites[1].seenOnStandby());
    if (heard.includes('pmessage')) alerted.add('standby');
  };
  let begun = 0;
  try {
    for (const site of sites) await site.start();
    while (begun < actions.length) {
      const action = actions[begun++]!;
      if (isRequest(action)) for (const name of compareAfter(withoutBlocking(action), ...sites)) alerted.add(name);
      else if (action.kind === 'setting' && action.name !== 'reply-forms')
        for (const site of sites) expect(site.ask(['CONFIG', 'SET', action.name, action.value])).toBe('OK');
      if (begun % 40 === 0) await compareStandbys();
    }
    await compareStandbys();
    return undefined;
  } catch (thrown) {
    return { actions: begun, thrown };
  } finally {
    for (const site of sites) site.abandon();
  }
}

test('observers see no trace of failed scripts and transactions', { timeout: TIMEOUT_MS }, async () => {
  const alerted = new Set<string>();
  for (const seed of seedsOr([0]))
    await expectNoFault(`UNDO_SEED=${seed}`, episodeOfEveryWrite(seed), (actions) => runOnSites(actions, alerted));
  // An observer that never sees anything would pass too.
  if (IS_FIXED)
    expect([...alerted].sort().join()).toBe('blocked clients,change stream,indexes,replica,standby,subscriber,watcher');
});

test('an atomic EXEC refuses or undoes the writes that scripts may not call', async () => {
  const site = new Site();
  await site.start();
  const { machine } = site.primary.node;
  const at = { random: new Prng(1), timeMs: START_MS, appliedIndex: 1 };
  const stateOf = (): unknown => [partsText(machine), observed(machine), machine.keyspace.digest()];
  for (const name of Object.keys(WRITES).filter((each) => !SCRIPT_WRITES.includes(each))) {
    for (let i = 0; i < 5; i++) {
      const [call, before] = [WRITES[name]!(at), stateOf()];
      const reply = site.ask(['MULTI'], call, ['INCRBY', 'price', '4.99'], ['HOLDFAST', 'ATOMIC', 'EXEC']);
      expect(errorIn(reply), name).toBeDefined();
      expect(stateOf(), call.join(' ')).toEqual(before);
    }
  }
  site.abandon();
});
