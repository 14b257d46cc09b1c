// Writes clients' actions to the audit log. Names and rules are bytes, shown as text of limited length.
import { escapedBytes } from '../../base/quoted.ts';
import type { Audit, AuditedEvent } from '../../commands/acl/audited.ts';
import type { SessionApi } from '../../commands/api.ts';

const SHOWN_BYTES_MAX = 1024;
const SHOWN_COUNT_MAX = 1000;
const strict = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Decodes UTF-8, or escapes the bytes if they are not. */
export function shownText(latin1: string): string {
  const bytes = Buffer.from(latin1, 'latin1');
  if (bytes.length > SHOWN_BYTES_MAX)
    return `${escapedBytes(latin1.slice(0, SHOWN_BYTES_MAX))}... (${bytes.length - SHOWN_BYTES_MAX} more bytes)`;
  try {
    return strict.decode(bytes);
  } catch {
    return escapedBytes(latin1);
  }
}

/** Returns as many names and rules as a line has room for, with passwords masked. */
function shownArgs(args: readonly string[]): string[] {
  const shown = args.slice(0, SHOWN_COUNT_MAX).map((arg) => (/^[><#!]/.test(arg) ? `${arg[0]}***` : shownText(arg)));
  return args.length > SHOWN_COUNT_MAX ? [...shown, `... (${args.length - SHOWN_COUNT_MAX} more)`] : shown;
}

export class Auditor {
  readonly #audit: Audit | undefined;
  /** Name under which each writing connection stands in the audit log, and in which file. */
  readonly #writers = new WeakMap<SessionApi, { readonly name: string; readonly file: string }>();

  constructor(audit: Audit | undefined) {
    this.#audit = audit;
  }

  record(session: SessionApi, user: string, event: AuditedEvent): void {
    if (this.#audit === undefined) return;
    const { id, addr } = session.info;
    this.#audit({ ...event, user: shownText(user), address: addr, client: id });
  }

  /**
   * Reports a connection's first write, and its first under a new name or in a new file: records hold only its number.
   */
  recordWriter(session: SessionApi, user: string, file: string, boot: number, sequence: number): void {
    const { name } = session;
    const reported = this.#writers.get(session);
    if (reported?.name === name && reported.file === file) return;
    this.#writers.set(session, { name, file });
    this.record(session, user, { event: 'writer', name: shownText(name), boot, sequence });
  }

  recordUsers(session: SessionApi, user: string, [, subcommand = '', ...args]: readonly string[]): void {
    const command = `ACL ${subcommand.toUpperCase()}`;
    const names =
      command === 'ACL LOAD'
        ? args.flatMap((line) => (line.startsWith('user ') ? line.split(' ')[1]! : []))
        : command === 'ACL SETUSER'
          ? args.slice(0, 1)
          : args;
    const rules = command === 'ACL SETUSER' ? { rules: shownArgs(args.slice(1)) } : {};
    this.record(session, user, { event: 'users', command, names: shownArgs(names), ...rules });
  }
}
