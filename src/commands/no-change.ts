// Tests by which a write tells beforehand that it changes nothing (CommandSpec.changesNothing). They look only at
// whether keys exist. An expired key is neither absent nor live, since the write would delete it.
import type { Args } from '../resp/args.ts';
import type { Database } from '../store/keyspace/database.ts';

/** Must have no side effects. The number of arguments fits the command's arity. */
export type NoChangeTest = (args: Args, db: Database, nowMs: number) => boolean;

function areAbsent(args: Args, db: Database, first: number, end: number): boolean {
  for (let i = first; i < end; i++) if (db.find(args.bytes, args.start(i), args.end(i)) !== 0) return false;
  return true;
}

export const firstKeyIsAbsent: NoChangeTest = (args, db) => areAbsent(args, db, 1, 2);
export const allKeysAreAbsent: NoChangeTest = (args, db) => areAbsent(args, db, 1, args.count);

/** For commands that begin with the number of their keys. */
export const countedKeysAreAbsent: NoChangeTest = (args, db) => {
  const end = 2 + args.integer(1);
  return end <= args.count && areAbsent(args, db, 2, end);
};

export const firstKeyIsLive: NoChangeTest = (args, db, nowMs) => {
  const key = db.find(args.bytes, args.start(1), args.end(1));
  return key !== 0 && !db.isExpired(key, nowMs);
};

/** For SET in the forms that locks use: NX comes first, or behind EX or PX. Elsewhere the text NX may be a value. */
export const lockIsTaken: NoChangeTest = (args, db, nowMs) => {
  const at = args.count > 5 && (args.is(3, 'EX') || args.is(3, 'PX')) ? 5 : 3;
  return at < args.count && args.is(at, 'NX') && firstKeyIsLive(args, db, nowMs);
};
