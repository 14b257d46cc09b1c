// HOLDFAST ATOMIC EXEC: ends a transaction so that its first error undoes all of it. The session removes the first two
// arguments and sets a bit in the record's envelope (src/engine/machine/transactions.ts applies it).
//
// What must hold: every node must meet the same first error, so every node runs the reads too.
import { whyNotAlike } from '../scripting/callable.ts';
import { type CommandSpec, family } from '../spec.ts';
import { isUndoable } from '../undo.ts';

export const ATOMIC_HELP = [
  'ATOMIC EXEC',
  '    End a transaction so that its first error undoes all of it, and is the only',
  '    reply.',
];

const ONLY_EXEC = 'ERR HOLDFAST ATOMIC takes only EXEC';
export const CANNOT_BE_UNDONE = 'it cannot be undone';

export const notAtomicError = (fullName: string, reason: string): string =>
  `ERR '${fullName}' is not allowed in HOLDFAST ATOMIC EXEC: ${reason}`;

export const atomicSubcommand: CommandSpec = family({ group: 'holdfast' })('atomic', {
  usage: 'EXEC',
  arity: 3,
  insideExec: 'now',
  flags: ['noscript'],
  categories: ['write'],
  since: '0.18.0',
  summary: 'Runs the queued commands, and undoes all of them at the first error',
  complexity: 'Depends on commands in the transaction',
  wraps: {
    argCount: 2,
    inMultiError: ONLY_EXEC,
    innerError: (spec, fullName, _args, isQueued) => {
      if (!isQueued) return ONLY_EXEC;
      const reason = whyNotAlike(spec, fullName) ?? (isUndoable(spec) ? undefined : CANNOT_BE_UNDONE);
      return reason && notAtomicError(fullName, reason);
    },
  },
  outsideLog: { concerns: 'cluster', catchesUp: false },
  handler: ({ reply }) => reply.error('ERR HOLDFAST ATOMIC is not allowed here'),
});
