// MIGRATE: sends keys to another server by RESTORE and deletes them here. Not logged itself: src/client/migration.ts
// does the work as a client of this node.
import type { Args } from '../../resp/args.ts';
import { integerOrReply } from '../connection/commands.ts';
import type { CommandContext } from '../context.ts';
import { Errors } from '../errors.ts';
import { family } from '../spec.ts';
import type { Migration } from './migration.ts';

const TIMEOUT_MS_DEFAULT = 1000;
const KEY_AND_KEYS = 'ERR When using MIGRATE KEYS option, the key argument must be set to the empty string';

interface Options {
  readonly copies: boolean;
  readonly replaces: boolean;
  readonly credentials: readonly Uint8Array[];
  /** Argument of the first key after KEYS, or 0. */
  readonly keysFrom: number;
}

/** Returns an error text for a fault. */
function parseOptions(args: Args): Options | string {
  let copies = false;
  let replaces = false;
  let credentials: readonly Uint8Array[] = [];
  for (let i = 6; i < args.count; i++) {
    const following = args.count - 1 - i;
    if (args.is(i, 'COPY')) copies = true;
    else if (args.is(i, 'REPLACE')) replaces = true;
    else if (args.is(i, 'AUTH') && following >= 1) credentials = [args.copy(++i)];
    else if (args.is(i, 'AUTH2') && following >= 2) credentials = [args.copy(++i), args.copy(++i)];
    else if (args.is(i, 'KEYS'))
      return args.length(3) === 0 ? { copies, replaces, credentials, keysFrom: i + 1 } : KEY_AND_KEYS;
    else return Errors.syntax;
  }
  return { copies, replaces, credentials, keysFrom: 0 };
}

function keyPositions(args: Args, push: (position: number) => void): void {
  if (args.length(3) !== 0) return push(3);
  let from = 6;
  // A password may be the text KEYS.
  while (from < args.count && !args.is(from, 'KEYS'))
    from += args.is(from, 'AUTH') ? 2 : args.is(from, 'AUTH2') ? 3 : 1;
  // Without KEYS the empty name is a key.
  if (from >= args.count) return push(3);
  for (let i = from + 1; i < args.count; i++) push(i);
}

function secretPositions(args: Args, push: (position: number) => void): void {
  for (let i = 6; i < args.count && !args.is(i, 'KEYS'); i++) {
    const secrets = args.is(i, 'AUTH') ? 1 : args.is(i, 'AUTH2') ? 2 : 0;
    for (const end = Math.min(i + secrets, args.count - 1); i < end;) push(++i);
  }
}

function migrate(context: CommandContext): void {
  const { args, reply, server, session } = context;
  const options = parseOptions(args);
  if (typeof options === 'string') return reply.error(options);
  const timeout = integerOrReply(context, 5);
  if (timeout === undefined || integerOrReply(context, 4) === undefined) return;
  const keys: Uint8Array[] = [];
  if (options.keysFrom === 0) keys.push(args.copy(3));
  else for (let i = options.keysFrom; i < args.count; i++) keys.push(args.copy(i));
  const migration: Migration = {
    ...options,
    host: args.latin1(1),
    port: args.latin1(2),
    db: session.db,
    targetDb: args.latin1(4),
    timeoutMs: timeout > 0n ? Number(timeout) : TIMEOUT_MS_DEFAULT,
    keys,
  };
  const ended = server.watching.holdsUp(context);
  session.defer((finish) => {
    server.migrate(migration, (text) => {
      ended();
      const later = session.deferredReply;
      if (text === 'OK' || text === 'NOKEY') later.simple(text);
      else later.error(text);
      finish();
    });
  });
}

const command = family({ group: 'generic', categories: ['keyspace', 'dangerous'] });

export const migrateCommand = command('migrate', {
  usage:
    'host port:int (key|"") destination-db:int timeout:int [COPY] [REPLACE] [AUTH password|AUTH2 username password] [KEYS key...]',
  arity: -6,
  class: 'session',
  insideExec: 'refuse',
  flags: ['write', 'movablekeys'],
  keys: { first: 3, last: 3, step: 1 },
  keysFrom: keyPositions,
  keywordSpecs: [{ keyword: 'KEYS', from: -2, all: true }],
  keyFlags: ['RW', 'access', 'delete', '/', 'RW', 'access', 'delete', 'incomplete'],
  since: '2.6.0',
  summary: 'Moves keys to another server',
  complexity: 'O(N) where N is the size of the values',
  secretsFrom: secretPositions,
  outsideLog: { concerns: 'cluster', catchesUp: false },
  handler: migrate,
});
