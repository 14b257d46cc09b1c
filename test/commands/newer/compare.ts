// Sends random commands that Redis 7.0 lacks to Holdfast and to the newer server that has them, and compares the
// replies: each command alone, in MULTI and in a script. A family of commands describes itself as a `Family`.
import { describe } from 'vitest';
import type { NewerServer } from '../../../scripts/newer-servers.mjs';
import { Prng } from '../../../src/base/prng.ts';
import { besideNewer, eachSeed, expectSame } from '../beside-redis.ts';
import { OneNode } from '../one-node.ts';

export type Command = (string | number)[];

export const WAYS = ['alone', 'in MULTI', 'in a script'] as const;
export type Way = (typeof WAYS)[number];

export interface Family {
  readonly name: string;
  readonly server: NewerServer;
  /** Options of both servers, as on a command line. */
  readonly options?: readonly string[];
  /** Options of Holdfast alone. */
  readonly ownOptions?: readonly string[];
  /** Returns a source of commands for an empty database. None may block. */
  readonly commands: (random: Prng) => () => Command;
  /** Rewrites a reply of either server (wire text, unwrapped from EXEC's) without what may differ, such as times. */
  readonly comparable?: (reply: string, command: Command, way: Way) => string;
  /** Seeds that failed once. */
  readonly regressions?: readonly number[];
}

/** Connection to either server. */
export interface Wire {
  wire(commands: ReadonlyArray<Command>): Promise<string[]>;
}

/** Commands for each seed and way; NEWER_COMMANDS makes a longer run. */
const COMMANDS = Number(process.env['NEWER_COMMANDS'] ?? 1500);
/** Commands sent at once: few enough that both servers see them at about the same time. */
const BATCH = 250;
const CALL = 'return redis.pcall(unpack(ARGV))';
const EXECUTED = '*1\r\n';

/** Returns one reply a command: in MULTI the error that refused it, or its part of EXEC's reply. */
async function repliesTo(server: Wire, commands: readonly Command[], way: Way): Promise<string[]> {
  if (way === 'alone') return server.wire(commands);
  if (way === 'in a script') {
    const replies = await server.wire(commands.map((command) => ['EVAL', CALL, 0, ...command]));
    // Valkey leaves the word Redis out of the errors of `redis.call` itself.
    return replies.map((reply) => reply.replace('calling Redis command', 'calling command'));
  }
  const replies = await server.wire(commands.flatMap((command) => [['MULTI'], command, ['EXEC']]));
  return commands.map((_, i) => {
    const [queued, executed] = [replies[3 * i + 1]!, replies[3 * i + 2]!];
    return queued === '+QUEUED\r\n' && executed.startsWith(EXECUTED)
      ? executed.slice(EXECUTED.length)
      : queued + executed;
  });
}

export interface Comparison {
  readonly family: Family;
  readonly way: Way;
  readonly seed: number;
  readonly count: number;
}

/** Empties both servers, sends them the same commands and expects the same replies. Odd seeds speak RESP3. */
export async function expectSameReplies(ours: Wire, theirs: Wire, comparison: Comparison): Promise<void> {
  const { family, way, seed, count } = comparison;
  const commands = Array.from({ length: count }, family.commands(new Prng(seed)));
  const comparable = family.comparable ?? ((reply) => reply);
  await Promise.all([ours, theirs].map((server) => server.wire([['HELLO', 2 + (seed % 2)], ['FLUSHALL']])));
  for (let from = 0; from < count; from += BATCH) {
    const batch = commands.slice(from, from + BATCH);
    const [got, wanted] = await Promise.all([repliesTo(ours, batch, way), repliesTo(theirs, batch, way)]);
    batch.forEach((command, i) => {
      expectSame(comparable(got[i]!, command, way), comparable(wanted[i]!, command, way), seed, commands, from + i);
    });
  }
}

/** Declares the tests of a family on one node in this process: a fresh seed for each way. */
export function compareFamily(family: Family): void {
  const options = family.options ?? [];
  besideNewer(family.server, family.name, options, (oracle) => {
    describe.each(WAYS)('%s', (way) => {
      eachSeed(
        family.regressions ?? [],
        1,
        async (seed) => {
          const node = await OneNode.start(...options, ...(family.ownOptions ?? []));
          try {
            await expectSameReplies(node.connect(), oracle(), { family, way, seed, count: COMMANDS });
          } finally {
            node.stop();
          }
        },
        60_000 + COMMANDS * 10,
      );
    });
  });
}
