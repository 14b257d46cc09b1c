// Random writes of the whole command table, on small and large values: a standby, one that is copied to meanwhile, and
// a shard that receives the slots answer every read as the cluster that took the writes. any-command.ts has a maker for
// each write, so a new command is tested here without being named. EFFECTS_SECONDS runs fresh seeds, EFFECTS_SEED one.
import { expect, test } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import type { Machine } from '../../../src/engine/machine/machine.ts';
import { ownershipOf } from '../../../src/features/shards/machine/part.ts';
import { commandFrame } from '../../../src/resp/frame.ts';
import { ManualShards } from '../../features/slots/manual-shards.ts';
import { Regions } from '../../features/standby/regions.ts';
import { keeperOf } from '../../lib/features.ts';
import { freshSeed } from '../../lib/seeds.ts';
import type { Arg } from '../../snapshots/any-command.ts';
import type { ManualNode, ManualSocket } from '../manual-node.ts';
import { differenceOf, observed } from './observed.ts';
import { anyWrite, KEY_PREFIXES, valueOf } from './values.ts';

const SECONDS = Number(process.env['EFFECTS_SECONDS'] ?? 0);
const SEED = process.env['EFFECTS_SEED'];
/** A seed favours one of these families. */
const FAMILIES = [/^x/, /^h/, /^(memcached|set$|append|copy|rename)/, /./];
const LARGE_ELEMENTS = 3000;

const FAILS = ['EVAL', "error('undone')", 0];
const undone = (write: Arg[]): Arg[] => ['EVAL', "redis.call(unpack(ARGV)) error('undone')", 0, ...write];

/** Sends random writes to a node, alone and in transactions, and has its keys and fields expire meanwhile. */
class Writer {
  readonly #node: ManualNode;
  readonly #random: Prng;
  readonly #family: RegExp;
  readonly #sent: string[] = [];
  readonly #waiting: ManualSocket[] = [];

  constructor(node: ManualNode, seed: number) {
    this.#node = node;
    node.server.expiry.active = true;
    this.#random = new Prng(seed);
    this.#family = FAMILIES[seed % FAMILIES.length]!;
  }

  get last(): string {
    return this.#sent.slice(-40).join('\n');
  }

  #send(commands: readonly Arg[][]): void {
    const socket = this.#node.connect();
    for (const args of commands) {
      this.#sent.push(args.slice(0, 30).map(String).join(' ').slice(0, 200));
      socket.sendBytes(commandFrame(args));
    }
    while (this.#node.commitAll().length > 0);
    // A blocking command may wait for one of the next writes.
    if (this.#waiting.push(socket) > 20) this.#waiting.shift()!.destroy();
  }

  write(count: number, databases: number): void {
    const [random, { machine }] = [this.#random, this.#node];
    const any = (): Arg[] => anyWrite(random, machine, this.#family);
    for (let i = 0; i < count; i++) {
      const select = ['SELECT', random.chance(0.9) ? 0 : random.below(databases)];
      const key = random.pick(KEY_PREFIXES) + random.below(8);
      if (random.chance(0.02)) this.#send(valueOf(key, random.chance(0.15) ? LARGE_ELEMENTS : 50, machine.timeMs));
      else if (random.chance(0.05)) this.#send([select, ['MULTI'], any(), any(), any(), ['EXEC']]);
      else if (random.chance(0.1))
        this.#send([select, ['MULTI'], any(), any(), any(), FAILS, ['HOLDFAST', 'ATOMIC', 'EXEC']]);
      else if (random.chance(0.05)) this.#send([select, ['MULTI'], any(), undone(any()), any(), ['EXEC']]);
      // A live import into the primary: no deadline counts in its transactions.
      else if (random.chance(0.02)) this.#send([select, ['MULTI'], ['HOLDFAST', 'IMPORTED'], any(), ['EXEC']]);
      else this.#send([select, any()]);
      if (random.chance(0.2)) this.#node.clock.pass(random.pick([1, 5, 60]));
    }
  }

  stop(): void {
    for (const socket of this.#waiting.splice(0)) socket.destroy();
  }
}

async function toStandbys(seed: number): Promise<void> {
  const regions = new Regions();
  const directives = ['--stream-idmp-duration', '1'];
  const [primary, first, late] = ['a', 'b', 'c'].map((name) => regions.add(name, ...directives));
  const { machine, server } = primary!.node;
  const writer = new Writer(primary!.node, seed);
  const compare = async (standby: typeof first, copies: number): Promise<void> => {
    // Expiry goes on by itself, so the two are compared at a moment when they have the same position.
    await regions.caughtUp(standby!, primary!);
    primary!.isStalled = true;
    await regions.until('the last changes', () => {
      const { role } = standby!.state;
      return role.kind === 'follower' && role.position?.index === machine.place.index;
    });
    const difference = differenceOf(observed(machine), observed(standby!.node.machine));
    primary!.isStalled = false;
    expect(difference, `seed ${seed}, after\n${writer.last}`).toBeUndefined();
    expect(standby!.state.role, `seed ${seed}`).toMatchObject({ copies });
  };
  await regions.becomeStandby(first!, primary!);
  for (let round = 0; round < 20; round++) {
    writer.write(40, 3);
    expect(server.effects.effects!.unstated, `seed ${seed}: a key was sent whole by default\n${writer.last}`).toBe(0);
    await compare(first, 1);
  }
  // These keys fill the first pages of the copy, so that the others change before and after it has reached them.
  for (let i = 0; i < 30; i++) primary!.ask(['SET', `filler${i}`, 'x'.repeat(300_000)]);
  regions.breaksAt = (args, before) => {
    if (args.endsWith('MORE') && before === 'request') writer.write(15, 3);
    return false;
  };
  await regions.becomeStandby(late!, primary!);
  await compare(late, 1);
  await compare(first, 1);
  expect(regions.all.flatMap(({ node }) => node.threw)).toEqual([]);
}

function toShard(seed: number): void {
  const shards = new ManualShards({ from: '0-16383', to: '' });
  const source = shards.node('from');
  const writer = new Writer(source, seed);
  const dataOf = (machine: Machine): Map<string, string> => {
    const data = observed(machine);
    // Functions reach other shards by a way of their own. Scripts and a delayed flush belong to one shard.
    for (const name of ['functions', 'scripts', '0 holdfast flush_all']) data.delete(name);
    return data;
  };
  writer.write(400, 1);
  keeperOf(source.server).source.stepSize = { bytes: 4096, keys: 20, keysExamined: 2 };
  shards.ask('from', 'HOLDFAST MOVESLOTS to 0-16383');
  let steps = 0;
  shards.runUntil(() => {
    const isOpen = ownershipOf(source.machine).giving?.isClosed !== true;
    if (shards.sent[0]?.args[1] === 'RECEIVE' && isOpen && steps++ < 40) writer.write(10, 1);
    // What expires after the last step is the receiver's to delete.
    if (!isOpen) source.server.expiry.active = false;
    return shards.sent[0]?.args[2] === 'OPEN';
  });
  writer.stop();
  const sent = dataOf(source.machine);
  const { machine } = shards.node('to');
  // If keys change faster than they are sent, the slots move in several batches.
  shards.runUntil(() => ownershipOf(machine).open.text === '0-16383');
  const difference = differenceOf(sent, dataOf(machine));
  expect(difference, `seed ${seed}, after\n${writer.last}`).toBeUndefined();
}

test.each<[string, (seed: number) => Promise<void> | void]>([
  ['a standby', toStandbys],
  ['a shard that receives the slots', toShard],
])(
  '%s answers every read alike',
  async (name, run) => {
    const first = Number(SEED ?? (SECONDS > 0 ? freshSeed(2 ** 31) : 0));
    const untilMs = Date.now() + SECONDS * 500;
    let seed = first;
    do await run(seed++);
    while (SEED === undefined && (seed - first < FAMILIES.length || Date.now() < untilMs));
    if (SECONDS > 0) console.log(`${name}: ${seed - first} seeds from ${first}`);
  },
  300_000 + SECONDS * 1000,
);
