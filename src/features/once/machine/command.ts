// HOLDFAST ONCE <id> <command>: its declaration, the form of an id, and the commands that it takes. The session removes
// the first three arguments and puts the id into the record's envelope, so everything else sees only the inner command.
// src/features/once/machine/records.ts applies such records.
//
// What must hold: every node makes the reply, so a command is taken only if its reply follows from machine state and
// record. A command that may wait is never taken, since its reply would come with a later record.
import { ONCE_ID_BYTES_MAX } from '../../../base/limits.ts';
import { whyNotAlike } from '../../../commands/scripting/callable.ts';
import { family, type CommandSpec } from '../../../commands/spec.ts';
import { type Args, parseSafeInteger } from '../../../resp/args.ts';

/** Number of arguments before the inner command. */
const PREFIX_ARGS = 3;
const DASH = 0x2d;

const INVALID_ID = `ERR an id is <Unix time in ms>-<anything>, with at most ${ONCE_ID_BYTES_MAX} bytes`;
const ONCE_IN_MULTI = 'ERR a transaction takes its id at the end: HOLDFAST ONCE <id> EXEC';

export const ONCE_HELP = [
  'ONCE <id> <command> [<arg> ...]',
  '    Run a write, or EXEC, once: sent again with the same id, it gets the same reply',
  '    and changes nothing. An id is <Unix time in ms>-<anything>.',
];

export const onceCommand: CommandSpec = family({ group: 'holdfast' })('once', {
  usage: 'id command [arg...]',
  arity: -(PREFIX_ARGS + 1),
  insideExec: 'now',
  // Cluster clients ask COMMAND GETKEYS for commands with movable keys.
  flags: ['noscript', 'movablekeys'],
  categories: ['write'],
  since: '0.1.0',
  summary: 'Runs a write once, however often it is sent with this id',
  complexity: 'Depends on the command',
  wraps: {
    argCount: PREFIX_ARGS,
    inMultiError: ONCE_IN_MULTI,
    idError: (bytes, start, end) => (Number.isNaN(idTimeMs(bytes, start, end)) ? INVALID_ID : undefined),
    innerError: (spec, fullName, args, isQueued) => {
      const reason = whyNotTaken(spec, fullName, args, isQueued);
      return reason && `ERR '${fullName}' is not allowed in HOLDFAST ONCE: ${reason}`;
    },
  },
  outsideLog: { concerns: 'cluster', catchesUp: false },
  handler: ({ reply }) => reply.error('ERR HOLDFAST ONCE is not allowed here'),
});

/** Returns the time in the id bytes[start, end), or NaN if the id is malformed. */
export function idTimeMs(bytes: Uint8Array, start: number, end: number): number {
  if (end - start > ONCE_ID_BYTES_MAX) return NaN;
  let dash = start;
  while (dash < end && bytes[dash] !== DASH) dash++;
  return dash < end ? parseSafeInteger(bytes, start, dash) : NaN;
}

function whyNotTaken(spec: CommandSpec, fullName: string, args: Args, isQueued: boolean): string | undefined {
  if (spec.waitsWhen?.(args) ?? spec.flags.includes('blocking')) return 'it may block';
  const isLoneRead = spec.class === 'read' && !isQueued && spec.group !== 'memcached';
  return isLoneRead ? 'it only reads, and needs no id' : whyNotAlike(spec, fullName);
}
