// Three machines run the same random scripts and must stay alike in replies and digest. Half-way one of them gives way
// to a machine that is restored from a snapshot, and one runs on another version of Node. SCRIPTS and SCRIPTS_SEED
// choose how many scripts, and which: SCRIPTS=100000 npx vitest run
// test/commands/scripting/agreement.test.ts
import { expect, test } from 'vitest';
import { EntryKind, makeEntry } from '../../../src/base/entry.ts';
import { MiB } from '../../../src/base/limits.ts';
import { Prng } from '../../../src/base/prng.ts';
import { MACHINE_VERSION } from '../../../src/engine/machine/machine.ts';
import { RecordBuilder, RecordKind } from '../../../src/engine/machine/record-codec.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { type Make, WRITES } from '../../snapshots/any-command.ts';
import { anyScript } from '../../snapshots/any-script.ts';
import { newMachine, put, restored, snapshotOf } from '../../snapshots/twins.ts';
import { type Applied, applyTo } from './applied.ts';
import { OtherNode, otherMissing, otherVersion } from './other-node.ts';

const COUNT = Number(process.env['SCRIPTS'] ?? 200);
const SEED = Number(process.env['SCRIPTS_SEED'] ?? freshSeed(2 ** 31));
const HEADROOM = 40;
const SCRIPTS_AN_ENTRY = 10;
const BUDGET = [
  ['script-steps-max', 200_000],
  ['script-bytes-max', 16 * MiB],
] as const;

/** They go to the ends of what a run may do: its depth, its steps, its memory. */
const EXTREMES: readonly string[] = [
  'local function f(n) return 1 + f(n + 1) end return {pcall(f, 1)}',
  'local depth = 0 local function f(a, b, c, ...) depth = depth + 1 local x = {a, b, c, ...} return f(x, a, b, c, ...) + 1 end return {pcall(f, 1), depth}',
  'local depth = 0 local function f() depth = depth + 1 local ok, e = pcall(f) return ok, e end f() return depth',
  'local depth = 0 local function f() depth = depth + 1 coroutine.wrap(f)() end local ok, e = pcall(f) return {depth, e}',
  'local depth = 0 local function f() depth = depth + 1 table.sort({2, 1}, f) end local ok, e = pcall(f) return {depth, e}',
  'local depth = 0 local function f(s) depth = depth + 1 return (("x"):gsub(".", f)) end local ok, e = pcall(f, "") return {depth, e}',
  'local t = {} for i = 1, 300 do t = setmetatable({}, {__index = t, __lt = function() return t < t end}) end return {pcall(function() return t.x end)}',
  'local t = setmetatable({}, {}) getmetatable(t).__index = function(_, k) return t[k .. "x"] end return {pcall(function() return t.x end)}',
  'local t = setmetatable({}, {}) getmetatable(t).__concat = function(a, b) return a .. b end return {pcall(function() return t .. t end)}',
  'local function f(n) if n == 0 then return "end" end return f(n - 1) end return f(20000)',
  'redis.call("INCR", "s1") while true do redis.call("RPUSH", "l1", "x") if redis.call("LLEN", "l1") > 500 then redis.call("DEL", "l1") end end',
  'local t = {} while true do t[#t + 1] = ("x"):rep(100000) .. #t end',
  'local s = "x" while true do s = s .. s redis.call("SET", "s2", #s) end',
  'while true do pcall(function() while true do end end) end',
  'return string.rep("(", 300) .. select(2, loadstring("return " .. string.rep("(", 300) .. "1" .. string.rep(")", 300)))',
  'return {pcall(string.find, string.rep("a", 3000), string.rep("a?", 3000) .. string.rep("a", 3000))}',
  'local t = {} for i = 1, 200 do t = {t} end return {pcall(cjson.encode, t), pcall(cjson.decode, string.rep("[", 2000))}',
  'local t = {} t[1] = t return t',
  'return {pcall(unpack, {}, 1, 7990), pcall(unpack, {}, 1, 1e8)}',
  'return tostring(2 ^ 0.5) .. math.sin(1) .. math.exp(0.3) .. math.log(7) .. string.format("%.17g", 0.1 ^ 1.7)',
];

const CALLS: readonly Make[] = Object.entries(WRITES)
  .filter(([name]) => !/^(eval|evalsha|fcall|function|script|holdfast|memcached|flush|swapdb)/.test(name))
  .map(([, make]) => make);

/** Adds to a script's reply the figures that a redis-server takes from its own process: memory and processor time. */
const measured = (script: string): string => `
  local result, sizes = (function() ${script} end)(), {}
  for i, key in ipairs(redis.call("KEYS", "*")) do sizes[i] = redis.call("MEMORY", "USAGE", key) end
  return {result, sizes, tostring(os.clock())}`;

/** Makes the log's entries. */
class Writer {
  readonly #random = new Prng(SEED);
  #timeMs = 2000;
  #made = 0;

  #entry(build: (builder: RecordBuilder) => void): Uint8Array {
    const builder = new RecordBuilder(HEADROOM, 1024);
    build(builder);
    this.#timeMs += 7;
    return makeEntry(
      EntryKind.commands,
      MACHINE_VERSION,
      builder.count,
      this.#timeMs,
      builder.bytes.slice(HEADROOM, builder.length),
    );
  }

  budget(): Uint8Array {
    return this.#entry((builder) => {
      builder.begin(RecordKind.setting, 2, 0, { node: 1, boot: 1 }, 0, 1);
      builder.uint32(BUDGET.length);
      for (const [name, value] of BUDGET) {
        builder.uint32(name.length);
        builder.put(Buffer.from(name), 0, name.length);
        builder.uint32(0);
        builder.uint53(value);
      }
      builder.end();
    });
  }

  scripts(appliedIndex: number): Uint8Array {
    return this.#entry((builder) => {
      for (let i = 0; i < SCRIPTS_AN_ENTRY; i++) {
        builder.begin(RecordKind.command, 2, 0, { node: 1, boot: 1 }, this.#random.between(1, 8), 1);
        put(builder, ['EVAL', this.#script(appliedIndex), 0]);
        builder.end();
      }
    });
  }

  #script(appliedIndex: number): string {
    const random = this.#random;
    // Each of them once, so that also a short run has them all.
    const extreme =
      this.#made < EXTREMES.length ? EXTREMES[this.#made] : random.chance(0.04) ? random.pick(EXTREMES) : undefined;
    this.#made++;
    return extreme ?? measured(anyScript({ random, timeMs: this.#timeMs, appliedIndex }, CALLS));
  }
}

/** `third` applies what the two machines of this process do. */
async function agree(third: (entry: Uint8Array) => Promise<Applied> | Applied): Promise<void> {
  const writer = new Writer();
  const first = newMachine();
  let second = newMachine();
  const apply = async (entry: Uint8Array): Promise<readonly string[]> => {
    const theirs = third(entry);
    const ours = applyTo(first, entry);
    expect(applyTo(second, entry)).toEqual(ours);
    expect(await theirs).toEqual(ours);
    return ours.replies;
  };
  await apply(writer.budget());
  const seen = { ok: 0, errors: 0, spent: 0 };
  for (let done = 0; done < COUNT; done += SCRIPTS_AN_ENTRY) {
    if (done >= COUNT / 2 && done < COUNT / 2 + SCRIPTS_AN_ENTRY) second = restored(snapshotOf(first));
    for (const reply of await apply(writer.scripts(first.appliedIndex))) {
      expect(reply).not.toContain('internal error');
      if (reply.includes('used up its budget')) seen.spent++;
      else if (reply.startsWith('-')) seen.errors++;
      else seen.ok++;
    }
  }
  if (COUNT >= 10_000)
    console.log(
      `seed ${SEED}: ${seen.ok} scripts came to their end, ${seen.errors} ended with an error, ${seen.spent} at their budget; digest ${applyTo(first, writer.budget()).digest}`,
    );
  // They are of use.
  expect(seen.ok).toBeGreaterThan(COUNT / 4);
  expect(seen.spent).toBeGreaterThan(0);
}

const TITLE = `three machines agree on ${COUNT} scripts from seed ${SEED}`;
const timeout = 60_000 + COUNT * 50;

test.skipIf(otherMissing !== undefined)(
  `${TITLE}, one of them on Node ${otherVersion}${otherMissing === undefined ? '' : `(skipped: ${otherMissing})`}`,
  { timeout },
  async () => {
    const other = new OtherNode();
    try {
      await agree((entry) => other.apply(entry));
    } finally {
      await other.stop();
    }
  },
);

test.runIf(otherMissing !== undefined)(`${TITLE}, all on this Node`, { timeout }, async () => {
  const machine = newMachine();
  await agree((entry) => applyTo(machine, entry));
});
