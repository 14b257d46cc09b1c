// Moves money between a few accounts, by WATCH, MULTI and EXEC or by a script. Each move is one call in the terms of
// `transactionModel`. An EXEC may get nil only if another write may have come after its WATCH.
import type { Prng } from '../../base/prng.ts';
import type { Caller, Outcome } from './client.ts';
import type { Answer } from './models.ts';
import { ask, type Done, type Notes } from './workload.ts';

const ACCOUNTS = ['a', 'b', 'c'];
const MOVE = `
if tonumber(redis.call('GET', KEYS[1]) or 0) < tonumber(ARGV[1]) then return 0 end
redis.call('DECRBY', KEYS[1], ARGV[1])
redis.call('INCRBY', KEYS[2], ARGV[1])
return 1`;

/** Counts the writes to a group. Each writes two of its three accounts, and so one of any two that are watched. */
export class GroupWrites {
  /** Writes that were sent, and those of them that can no longer take effect. */
  sent = 0;
  ended = 0;

  async count(write: Promise<Outcome | undefined>): Promise<Outcome | undefined> {
    this.sent++;
    const outcome = await write;
    if (outcome?.kind !== 'unknown') this.ended++;
    return outcome;
  }
}

export async function transact(
  notes: Notes,
  client: Caller,
  group: string,
  random: Prng,
  writes: GroupWrites,
): Promise<Done | undefined> {
  const accounts = random.shuffle(ACCOUNTS.map((name) => `{${group}}:${name}`));
  const [from = '', to = ''] = accounts;
  const amount = String(1 + random.below(9));
  const sent = async (queued: readonly string[], ...command: readonly string[]): Promise<Done | undefined> => {
    const asked = ask(notes, 'transactions', client, ...command);
    const outcome = await (command[0] === 'MGET' ? asked : writes.count(asked));
    return outcome === undefined ? undefined : { args: ['EXEC', ...queued], outcome };
  };
  switch (random.below(4)) {
    case 0:
      return sent(
        accounts.map((key) => `GET ${key}`),
        'MGET',
        ...accounts, // at most 3: as many as there are
      );
    case 1:
      return sent([`MOVE ${from} ${to} ${amount}`], 'EVAL', MOVE, '2', from, to, amount).then(oneAnswer);
    case 2:
      return sent([`SET ${from} ${amount}`, `SET ${to} ${amount}`], 'MSET', from, amount, to, amount).then((done) =>
        withReply(done, []),
      );
    default:
      return watched(notes, client, [from, to], Number(amount), writes);
  }
}

const withReply = (done: Done | undefined, reply: readonly Answer[]): Done | undefined =>
  done?.outcome.kind === 'answered' ? { ...done, outcome: { ...done.outcome, reply } } : done;
const oneAnswer = (done: Done | undefined): Done | undefined => withReply(done, [done?.outcome.reply ?? null]);

/** Writes the accounts unless another client has done so since they were read. */
function watched(
  notes: Notes,
  client: Caller,
  [from, to]: readonly [string, string],
  amount: number,
  writes: GroupWrites,
): Promise<Done | undefined> {
  return client.onOneConnection(async (one) => {
    const answered = async (...args: readonly string[]): Promise<Outcome | undefined> => {
      const outcome = await ask(notes, 'transactions', one, ...args);
      return outcome?.kind === 'answered' ? outcome : undefined;
    };
    const endedBefore = writes.ended;
    if ((await answered('WATCH', from, to)) === undefined) return undefined;
    const read = await answered('MGET', from, to);
    if (read === undefined) return undefined;
    const before = read.reply as readonly Answer[];
    const after = [`SET ${from} ${Number(before[0]) - amount}`, `SET ${to} ${Number(before[1]) + amount}`];
    for (const command of [['MULTI'], ...after.map((line) => line.split(' '))]) {
      if ((await answered(...command)) === undefined) return undefined; // at most 3: SET, key and value
    }
    const outcome = await writes.count(ask(notes, 'transactions', one, 'EXEC'));
    if (outcome === undefined) return undefined;
    if (outcome.kind === 'answered' && outcome.reply === null) {
      // The closing of a slot aborts too.
      if (writes.sent === endedBefore + 1 && notes.movesSlots !== true)
        notes.violated({ workload: 'transactions', text: `EXEC got nil, but nobody has written ${from} or ${to}` });
      return undefined;
    }
    // The values read are known even if the outcome is not.
    return {
      args: ['EXEC', `GET ${from}`, `GET ${to}`, ...after],
      outcome: { ...outcome, reply: [...before, ...((outcome.reply as readonly Answer[] | undefined) ?? [])] },
    };
  });
}
