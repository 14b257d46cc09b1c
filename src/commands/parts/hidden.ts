// Runs commands on the hidden databases (src/store/keyspace/hidden.ts), and drops what abandoned transfers left there.
import { RECORD_BYTES_MAX } from '../../base/limits.ts';
import { Args } from '../../resp/args.ts';
import { parseMultibulk } from '../../resp/multibulk.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { NO_EXPIRY } from '../../store/keyspace/record.ts';
import type { ByteSpan } from '../../store/keyspace/types.ts';
import type { CommandContext } from '../context.ts';
import { Errors } from '../errors.ts';
import { runWrite } from './add.ts';
import { copyOf } from './part.ts';

/** Runs handlers with other arguments. They see no deadline, notify no listener, and count no change. */
export function aside<Result>(context: CommandContext, other: Args, run: () => Result): Result {
  const { args, db, dirty, isImported, listener, mayWait } = context;
  Object.assign(context, { args: other, isImported: true, listener: undefined, mayWait: false });
  try {
    return run();
  } finally {
    Object.assign(context, { args, db, dirty, isImported, listener, mayWait });
  }
}

/** Applies commands in RESP, which begin in database 0, to the staged databases. Stops at the first error. */
export function runStaged(context: CommandContext, commands: Uint8Array): string | undefined {
  const { keyspace } = context;
  const args = new Args();
  const runAll = (): string | undefined => {
    context.db = keyspace.database(0);
    for (let at = 0; at < commands.length;) {
      at = parseMultibulk(args, commands, at, commands.length, 0x7fff_ffff, RECORD_BYTES_MAX);
      if (at < 0) return Errors.syntax;
      const number = args.is(0, 'SELECT') && args.count === 2 ? args.integer(1) : -1;
      if (number >= 0 && number < keyspace.databases) {
        context.db = keyspace.database(number);
        continue;
      }
      const error = runWrite(context);
      if (error !== undefined) return `${error} (${args.latin1(0).slice(0, 64)})`;
    }
    return undefined;
  };
  return aside(context, args, () => keyspace.hidden.inStaged(runAll));
}

/** Deletes the parts of a transfer, if there are any. */
export function dropValue({ hidden }: Keyspace, { bytes, start, end }: ByteSpan): void {
  hidden.silently(() => {
    for (const db of [hidden.parts, hidden.partCounts]) {
      const h = db.find(bytes, start, end);
      if (h !== 0) db.remove(h);
    }
  });
}

/** Deletes the parts of the transfers whose deadlines `isOver` picks. Only those of clients have one. */
export function dropParts(keyspace: Keyspace, isOver: (deadlineMs: number) => boolean): void {
  const counts = keyspace.hidden.partCounts;
  for (let position = counts.size - 1; position >= 0; position--) {
    const h = counts.at(position);
    if (!isOver(keyspace.expiryMs(h))) continue;
    const id = copyOf(keyspace.keySpan(h));
    dropValue(keyspace, { bytes: id, start: 0, end: id.length });
  }
}

/** Deletes the parts of clients that have stopped sending. */
export function dropIdleParts(keyspace: Keyspace, nowMs: number): void {
  dropParts(keyspace, (deadlineMs) => deadlineMs !== NO_EXPIRY && deadlineMs < nowMs);
}

/** Deletes all that another cluster has sent and that was not installed. */
export function dropTransfer(keyspace: Keyspace): void {
  keyspace.hidden.dropStaged();
  dropParts(keyspace, (deadlineMs) => deadlineMs === NO_EXPIRY);
}
