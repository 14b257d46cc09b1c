// Answers STARTTLS, by which other nodes have their links to this one encrypted (src/base/link-keys.ts).
//
// What must hold:
// - No byte that came in clear counts as part of the encrypted connection: no command has run before, and none follows.
// - A wrong password is noted as a failed login, since the answer lets a caller test guesses.
import { clusterSecretsOf } from '../../base/cluster-secrets.ts';
import { OTHER_SECRET, provenKey, secretOfPassword, STARTTLS, STARTTLS_MISPLACED } from '../../base/link-keys.ts';
import { Errors } from '../../commands/errors.ts';
import type { Args } from '../../resp/args.ts';
import type { ServerHost } from '../host.ts';
import type { SessionView } from './session-view.ts';

type Host = Pick<ServerHost, 'accounts' | 'engine' | 'options'>;

/** Returns the error reply. Without an error the socket answers, and the session's reply is skipped. */
export function startTls(server: Host, session: SessionView, args: Args): string {
  const { socket, traffic } = session;
  if (socket.isClear !== true || traffic.commands > 0 || !session.isQuiet) return STARTTLS_MISPLACED;
  if (args.count < 3 || args.count > 4) return Errors.syntax;
  const user = args.count === 4 ? args.latin1(3) : undefined;
  const key = provenKey(secretsOf(server, user), args.latin1(1), args.latin1(2));
  if (key !== undefined) {
    socket.encrypt?.(key, traffic.inputBytes);
    session.replyMode = 'skip';
    return '';
  }
  if (user === undefined) return OTHER_SECRET;
  const { accounts } = server;
  if (!accounts.knowsUsers) return accounts.noUsersError;
  if (!accounts.refreshesUsers(session)) accounts.refusedPassword(session, user, STARTTLS);
  return Errors.wrongPass;
}

/** The standby-password counts for every user, since it may be a token, of which the users hold no hash. */
function secretsOf({ engine, options }: Host, user: string | undefined): ReadonlyArray<string | undefined> {
  const { values } = options.config;
  if (user === undefined) return clusterSecretsOf(values);
  const { isOn = false, passwords = [] } = engine.machine.users.find(user)?.state ?? {};
  return [...(isOn ? passwords : []), values['standby-password'] && secretOfPassword(values['standby-password'])];
}
