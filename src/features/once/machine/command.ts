// HOLDFAST ONCE <id> <command>: its declaration, the form of an id, and the commands that it takes. The session removes
// the first three words and puts the id into the record's envelope, so everything else sees only the inner command.
// src/features/once/machine/records.ts applies such records.
//
// What must hold: every node makes the reply, so a command is taken only if its reply follows from machine state and
// record. A command that may wait is never taken, since its reply would come with a later record.
import { ONCE_ID_BYTES_MAX } from '../../../base/limits.ts';
import { repliesAlikeEverywhere } from '../../../commands/scripting/callable.ts';
import { family, type CommandSpec } from '../../../commands/spec.ts';
import type { CommandTable } from '../../../commands/table.ts';
import { type Args, parseSafeInteger } from '../../../resp/args.ts';

export const ONCE_ID_AT = 2;
/** Number of words before the inner command. */
export const ONCE_WORDS = 3;

const DASH = 0x2d;

export const INVALID_ID = `ERR an id is <Unix time in ms>-<anything>, with at most ${ONCE_ID_BYTES_MAX} bytes`;
export const ONCE_IN_MULTI = 'ERR a transaction takes its id at the end: HOLDFAST ONCE <id> EXEC';

export const onceCommand: CommandSpec = family({ group: 'holdfast' })('once', {
  usage: 'id command [arg...]',
  arity: -(ONCE_WORDS + 1),
  insideExec: 'now',
  // Cluster clients ask COMMAND GETKEYS for commands with movable keys.
  flags: ['noscript', 'movablekeys'],
  categories: ['write'],
  since: '0.1.0',
  machineVersion: 5,
  summary: 'Runs a write once, however often it is sent with this id',
  complexity: 'Depends on the command',
  handler: ({ reply }) => reply.error('ERR HOLDFAST ONCE is not allowed here'),
});

export const isOnceExec = (args: Args): boolean => args.count > ONCE_WORDS && args.is(ONCE_WORDS, 'EXEC');

/** Returns the time in the id bytes[start, end), or NaN if the id is malformed. */
export function idTimeMs(bytes: Uint8Array, start: number, end: number): number {
  if (end - start > ONCE_ID_BYTES_MAX) return NaN;
  let dash = start;
  while (dash < end && bytes[dash] !== DASH) dash++;
  return dash < end ? parseSafeInteger(bytes, start, dash) : NaN;
}

/** Returns the error for a command that ONCE does not take, alone or in a transaction. */
export function onceFault(table: CommandTable, spec: CommandSpec, args: Args, isQueued: boolean): string | undefined {
  const reason = whyNotTaken(table, spec, args, isQueued);
  return reason && `ERR '${table.fullName(spec)}' is not allowed in HOLDFAST ONCE: ${reason}`;
}

function whyNotTaken(table: CommandTable, spec: CommandSpec, args: Args, isQueued: boolean): string | undefined {
  if (spec.waitsWhen?.(args) ?? spec.flags.includes('blocking')) return 'it may block';
  if (spec.group === 'memcached') return 'it is for clients of memcached-port';
  switch (spec.class) {
    case 'write':
      return spec.flags.includes('admin') || spec.forLog !== undefined ? 'it is for operators' : undefined;
    case 'read':
      if (!isQueued) return 'it only reads, and needs no id';
      // Outside scripts, a cursor follows the layout of a node's own tables.
      return repliesAlikeEverywhere(spec, table.fullName(spec)) && !spec.name.endsWith('scan')
        ? undefined
        : 'its reply depends on the node';
    case 'session':
      return 'it depends on the connection or the node';
  }
}
