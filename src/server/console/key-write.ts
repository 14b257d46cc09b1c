// Runs the writes of the console's key browser, and tells the page which of them a user may make.
//
// What must hold: a write's commands run together or not at all, and once for each id. The outcome says that nothing
// has run only if that is certain.
import { isCount, isRecord } from '../../base/checks.ts';
import { errorText } from '../../base/errors.ts';
import { denialOf, scopeIn } from '../../commands/acl/denials.ts';
import type { RespValue } from '../../resp/reply-parser.ts';
import type { ServerHost } from '../host.ts';
import { commandError } from './command-guard.ts';
import { argsOf, commandFromJson, jsonOf, type JsonReply } from './json-replies.ts';
import type { ArgList, LocalClient } from './local-client.ts';
import type { Login } from './logins.ts';

type Host = Pick<ServerHost, 'accounts' | 'engine' | 'options' | 'table'>;

export type Body = Readonly<Record<string, unknown>>;
export type Answer = readonly [status: number, body: object];

/** Precondition of a write: `read` still gives the reply that the page shows. */
interface Seen {
  readonly key: ArgList[number];
  readonly read: ArgList;
  /** The reply as JSON. */
  readonly replyText: string;
  /** The commands name their target, and so hit no other one without the precondition. */
  readonly isOptional: boolean;
}

interface Write {
  readonly commands: readonly ArgList[];
  readonly seen: Seen | undefined;
  /** A single command goes alone where it can, so that it needs no right to transactions. */
  readonly isTransaction: boolean;
}

type Outcome =
  | { readonly outcome: 'ran'; readonly replies: readonly JsonReply[] }
  /** The precondition does not hold: its read gives `now`. */
  | { readonly outcome: 'changed'; readonly now: JsonReply }
  /** The precondition held at each attempt, but another client wrote to the key before the EXEC. */
  | { readonly outcome: 'busy' }
  | { readonly outcome: 'refused' | 'unknown'; readonly error: string };

/** Attempts of a write with a precondition. WATCH also sees changes to other parts of the key. */
export const ATTEMPTS_MAX = 5;
const COMMANDS_MAX = 16;
const WRITES_MAX = 32;
const ID_DIGITS = 32;
const MALFORMED: Answer = [
  400,
  { error: 'A write needs a database and commands. A precondition must be a key, a read command, and its reply.' },
];

export class KeyWrites {
  readonly #server: Host;

  constructor(server: Host) {
    this.#server = server;
  }

  /** Makes an id for HOLDFAST ONCE, unless the user may not use one. A browser's clock may be too far off for that. */
  newId(login: Login): { readonly id?: string } {
    const { accounts, options } = this.#server;
    const id = `${options.clock.wallMs()}-${accounts.secret(ID_DIGITS)}`;
    return denialFor(this.#server, login, withId(id, ['EXEC']), 0) === undefined ? { id } : {};
  }

  /** Tells for each write whether the user has the rights to all that it sends. Adds nothing to ACL LOG. */
  may(login: Login, { db, writes }: Body): Answer {
    if (!isCount(db) || !Array.isArray(writes) || writes.length > WRITES_MAX) return MALFORMED;
    const parsed = writes.map((write) => this.#writeOf(login, write, db));
    if (!parsed.every((write) => write !== undefined)) return MALFORMED;
    return [200, { allowed: parsed.map((write) => this.#denial(login, write, db) === undefined) }];
  }

  /** `readOnly` says why nobody may write here, if that is so. */
  async write(login: Login, body: Body, readOnly: string | undefined): Promise<Answer> {
    const { db, id } = body;
    if (!isCount(db) || (id !== undefined && typeof id !== 'string')) return MALFORMED;
    const write = this.#writeOf(login, body, db);
    if (write === undefined) return MALFORMED;
    const { table } = this.#server;
    const error = [
      ...write.commands.map((command) => commandError(table, command, readOnly)),
      write.seen && commandError(table, write.seen.read, 'a precondition may only read'),
      this.#denial(login, write, db),
    ].find((one) => one !== undefined);
    if (error !== undefined) return [200, { outcome: 'refused', error } satisfies Outcome];
    try {
      const result = await login.inTurn(db, write.commands, async (client) => {
        let outcome = await attempt(client, write, id);
        for (let made = 1; made < ATTEMPTS_MAX && outcome.outcome === 'busy'; made++)
          outcome = await attempt(client, write, id);
        return outcome;
      });
      return [200, 'outcome' in result ? result : failureIn(result)!];
    } catch (thrown) {
      return [200, { outcome: 'unknown', error: errorText(thrown) } satisfies Outcome];
    }
  }

  /** For a user without the right to transactions, an optional precondition is only read just before the write. */
  #writeOf(login: Login, json: unknown, db: number): Write | undefined {
    const write = writeOf(json);
    const mayGoAlone = write?.seen?.isOptional === true && write.commands.length === 1;
    return mayGoAlone && this.#denial(login, write, db) !== undefined ? { ...write, isTransaction: false } : write;
  }

  /** Checks the write's own commands first, so that a refusal names what the user has asked for. */
  #denial(login: Login, write: Write, db: number): string | undefined {
    return [...write.commands, ...checkOf(write), ...(write.isTransaction ? [['MULTI'], ['EXEC']] : [])]
      .map((command) => denialFor(this.#server, login, command, db))
      .find((denial) => denial !== undefined);
  }
}

/** Returns the error that the user would get for lack of a right, without running the command. */
export function denialFor(
  { engine, table }: Pick<Host, 'engine' | 'table'>,
  { account }: Login,
  command: ArgList,
  db: number,
): string | undefined {
  const args = argsOf(command);
  const spec = table.lookup(args);
  if (spec === undefined || args.count < Math.abs(spec.arity)) return 'ERR unknown command, or too few arguments';
  return denialOf(account, table, spec, args, 'toplevel', scopeIn(engine.machine, db))?.text;
}

async function attempt(client: LocalClient, write: Write, id: string | undefined): Promise<Outcome> {
  if (write.seen !== undefined) {
    const checked = await client.ask(checkOf(write));
    const now = jsonOf(checked.at(-1)!);
    const failure = failureIn(checked);
    if (failure !== undefined) return failure;
    if (JSON.stringify(now) !== write.seen.replyText) return { outcome: 'changed', now };
  }
  if (write.isTransaction) return transact(client, write.commands, id);
  const replies = await client.ask([withId(id, write.commands[0]!)]);
  return failureIn(replies) ?? { outcome: 'ran', replies: replies.map(jsonOf) };
}

async function transact(client: LocalClient, commands: readonly ArgList[], id: string | undefined): Promise<Outcome> {
  // Wait for the reply to MULTI: after a refusal, the commands would run one by one.
  const refused = failureIn(await client.ask([['MULTI']]));
  if (refused !== undefined) return refused;
  const replies = await client.ask([...commands, withId(id, ['EXEC'])]);
  const executed = replies.at(-1)!;
  if (executed.kind === 'array') return { outcome: 'ran', replies: executed.items.map(jsonOf) };
  return failureIn(replies) ?? { outcome: 'busy' };
}

function failureIn(replies: readonly RespValue[]): Outcome | undefined {
  const failed = replies.find((reply) => reply.kind === 'error');
  if (failed?.kind !== 'error') return undefined;
  const error = Buffer.from(failed.text, 'latin1').toString('utf8');
  return { outcome: /^(?:UNCERTAIN|DONE) /.test(error) ? 'unknown' : 'refused', error };
}

const withId = (id: string | undefined, command: ArgList): ArgList =>
  id === undefined ? command : ['HOLDFAST', 'ONCE', id, ...command];

const checkOf = ({ isTransaction, seen }: Write): ArgList[] =>
  seen === undefined ? [] : [...(isTransaction ? [['WATCH', seen.key]] : []), seen.read];

function writeOf(json: unknown): Write | undefined {
  const { commands: list, seen } = isRecord(json) ? json : {};
  if (!Array.isArray(list) || list.length === 0 || list.length > COMMANDS_MAX) return undefined;
  const commands = list.map(commandFromJson);
  if (!commands.every((command) => command !== undefined)) return undefined;
  if (seen === undefined) return { commands, seen, isTransaction: commands.length > 1 };
  const { key: name, read: reading, reply, isOptional } = isRecord(seen) ? seen : {};
  const [key] = commandFromJson([name]) ?? [];
  const read = commandFromJson(reading);
  if (key === undefined || read === undefined || reply === undefined) return undefined;
  return {
    commands,
    seen: { key, read, replyText: JSON.stringify(reply), isOptional: isOptional === true },
    isTransaction: true,
  };
}
