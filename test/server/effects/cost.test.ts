// Each write of the command table, on values of two sizes: where it changes as much, it propagates no more bytes and
// costs its listeners no more time. Only a declaration that chooses the whole key may cost as much as the key.
import { expect, test } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import type { Audience } from '../../../src/commands/effects/effects.ts';
import { unportableKey } from '../../../src/cli/migration/source-commands.ts';
import { wholeKeys } from '../../../src/commands/effects/propagation.ts';
import { CommandTable } from '../../../src/commands/table.ts';
import { DEFINITION } from '../../../src/features/all.ts';
import { ChangeBuffer } from '../../../src/features/changes/server/change-buffer.ts';
import { ChangeRecorder } from '../../../src/features/changes/server/recorder.ts';
import { Backlog } from '../../../src/features/standby/server/backlog.ts';
import { commandFrame } from '../../../src/resp/frame.ts';
import { EffectStream } from '../../../src/server/effects/effect-stream.ts';
import { ASSERTS_DURATIONS } from '../../lib/tiers.ts';
import type { Arg } from '../../snapshots/any-command.ts';
import { ManualNode } from '../manual-node.ts';
import { DATA_WRITES, KEY_PREFIXES, valueOf, writeOf } from './values.ts';

const SMALL = 60;
const LARGE = 100 * SMALL;
const SAMPLES = Number(process.env['EFFECTS_SAMPLES'] ?? 5);
/** Room for numbers that have more digits, such as a length or an id, and for other random elements. */
const SLACK_BYTES = 64;
const SLACK_SHARE = 1.25;
/** Writes of which the change stream shows the whole new key, up to its limit: its commands never name a second key. */
const NEW_KEY_IN_CHANGES = ['copy', 'move', 'rename', 'renamenx'];
/** Redis has no command that prepends to a string. */
const isPrepend = (args: readonly Arg[]): boolean => args[0] === 'MEMCACHED' && args.includes('MP');
/** Other servers get the key whole after a write that is not. */
const isPortable = (args: readonly Arg[]): boolean =>
  unportableKey({ name: String(args[0]).toLowerCase(), db: 0, bytes: commandFrame(args) }) === undefined;

interface Cost {
  readonly changes: number;
  readonly replyBytes: number;
  readonly bytes: Record<keyof typeof Audience, number>;
  readonly listenersMs: number;
}

/** Node whose keys all have values of one size. */
class Sized {
  readonly node = ManualNode.leader();
  readonly #client = this.node.connect();

  constructor(size: number) {
    this.#run(['SELECT', 9]);
    for (const prefix of KEY_PREFIXES)
      for (const args of valueOf(prefix, size, this.node.machine.timeMs)) this.#run(args);
  }

  #run(args: readonly Arg[], client = this.#client): string {
    client.sendBytes(commandFrame(args));
    while (this.node.commitAll().length > 0);
    return client.take();
  }

  /** Gives the write fresh values, and runs it with a replica, a standby's backlog and the change stream listening. */
  cost(args: readonly Arg[]): Cost {
    const { machine, server } = this.node;
    const { effects, replicas } = server;
    for (const arg of args) {
      const prefix = /^([a-z]+)\d$/.exec(String(arg))?.[1] ?? '';
      if (KEY_PREFIXES.includes(prefix)) this.#run(['COPY', prefix, arg, 'DB', 0, 'REPLACE']);
    }
    const fail = (thrown: unknown): never => {
      throw thrown;
    };
    const from = machine.place;
    let redis = 0;
    const replica = { dump: undefined, takes: () => true, onFrame: (frame: Uint8Array) => (redis += frame.length) };
    const backlog = new Backlog(machine, effects, () => Infinity, fail);
    const recorder = new ChangeRecorder(machine, new ChangeBuffer(from, 0, () => Infinity, 2 ** 22), fail);
    replicas.stream.add(replica, machine.keyspace);
    effects.add(recorder, machine.keyspace);
    let listenersMs = 0;
    effects.ran = (context, cause) => {
      const startedMs = performance.now();
      EffectStream.prototype.ran.call(effects, context, cause);
      listenersMs += performance.now() - startedMs;
    };
    const { dirty } = machine;
    const client = this.node.connect();
    const replyBytes = this.#run(args, client).length;
    backlog.seal();
    const { commands, parts } = backlog.page(from, machine.place)!;
    const holdfast = parts.reduce((sum, { length }) => sum + length, Buffer.concat(commands).length);
    const feed = recorder.buffer.page(from, machine.place).bytes.length;
    const changes = machine.dirty - dirty;
    expect(effects.effects!.unstated, args.join(' ')).toBe(0);
    client.destroy();
    backlog.end();
    replicas.stream.remove(replica);
    effects.remove(recorder);
    return { changes, replyBytes, bytes: { redis, holdfast, feed }, listenersMs };
  }
}

const least = (costs: readonly Cost[]): number => Math.min(...costs.map(({ listenersMs }) => listenersMs));

test('a write that changes as much of a value 100 times as large costs no more', () => {
  const seed = Number(process.env['EFFECTS_SEED'] ?? 1);
  const random = new Prng(seed);
  const [small, large] = [new Sized(SMALL), new Sized(LARGE)];
  const { table } = small.node.machine;
  const faults: string[] = [];
  const compared = new Set<string>();
  // The commands that a script calls are compared by themselves.
  for (const name of DATA_WRITES.filter((each) => table.lookupName(each)!.group !== 'scripting')) {
    if (table.lookupName(name)!.propagates === wholeKeys || /^(flush|swap)/.test(name)) continue;
    const pairs: Array<[Cost, Cost]> = [];
    for (let i = 0; i < SAMPLES; i++) {
      const args = writeOf(name, random, small.node.machine);
      const [a, b] = [small.cost(args), large.cost(args)];
      // Entries that are read, and members that are popped, are changes that only the reply shows.
      const isAlike = a.changes === b.changes && (!/^(x|spop)/.test(name) || b.replyBytes < 1.2 * a.replyBytes + 16);
      if (!isAlike || a.changes === 0) continue;
      compared.add(name);
      if (!NEW_KEY_IN_CHANGES.includes(name) && !isPrepend(args) && isPortable(args)) pairs.push([a, b]);
      for (const audience of ['redis', 'holdfast', 'feed'] as const) {
        const isRefusedCopy = name === 'copy' && /^(bf|sug)/.test(String(args[1]));
        if (audience === 'feed' ? NEW_KEY_IN_CHANGES.includes(name) : audience === 'redis' && isRefusedCopy) continue;
        if (audience !== 'holdfast' && isPrepend(args)) continue;
        if (audience === 'redis' && !isPortable(args)) continue;
        if (b.bytes[audience] > SLACK_SHARE * a.bytes[audience] + SLACK_BYTES)
          faults.push(
            `${args.join(' ').slice(0, 200)}: ${a.bytes[audience]} and ${b.bytes[audience]} bytes for ${audience}`,
          );
      }
    }
    // The fastest of several runs is not lengthened by a busy machine. Writing a large value out takes a millisecond.
    if (!ASSERTS_DURATIONS || pairs.length < 3) continue;
    const [smallMs, largeMs] = [least(pairs.map(([a]) => a)), least(pairs.map(([, b]) => b))];
    if (largeMs > 5 * smallMs + 0.5) faults.push(`${name}: ${smallMs.toFixed(3)} and ${largeMs.toFixed(3)} ms`);
  }
  expect(faults, `seed ${seed}`).toEqual([]);
  expect(compared.size, `seed ${seed}`).toBeGreaterThan(80);
});

test('only a write whose own work is the whole key may propagate it whole', () => {
  const whole = DEFINITION.table.specs
    .flatMap((spec) => spec.subcommands ?? [spec])
    .filter((s) => s.propagates === wholeKeys);
  expect(whole.length).toBeGreaterThan(10);
  expect(whole.filter(({ flags }) => flags.includes('fast')).map(({ name }) => name)).toEqual([]);
});

test.each(['propagates', 'events', 'grows'])('the command table does not load a write without `%s`', (field) => {
  const set = DEFINITION.table.specs.find(({ name }) => name === 'set')!;
  expect(() => new CommandTable([{ ...set, [field]: undefined }])).toThrow(/the write 'set' does not declare/);
  const xgroup = DEFINITION.table.specs.find(({ name }) => name === 'xgroup')!;
  const subcommands = xgroup.subcommands!.map((spec) => ({ ...spec, [field]: undefined }));
  expect(() => new CommandTable([{ ...xgroup, subcommands }])).toThrow(/the write 'create' does not declare/);
});
