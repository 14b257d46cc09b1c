// Keeps the last known logins (last-logins.ts) on a member with data. Until the member has applied as much of the
// log, they overrule its users, which may still have a login that is revoked. They never admit a login by themselves.
import type { UserState } from '../../commands/acl/user.ts';
import type { Users } from '../../commands/acl/users.ts';
import type { NoteCipher, NotePlace } from '../config/note-file.ts';
import type { ServerHost } from '../host.ts';
import type { Service } from '../service.ts';
import { LastLogins, type Login, type Logins, LOGINS_TOPIC, loginsDigest } from './last-logins.ts';

type Host = Pick<ServerHost, 'catchUps' | 'engine' | 'log' | 'monotonicMs' | 'options' | 'questions'>;

export function notePlaceOf(
  server: Pick<Host, 'log' | 'monotonicMs' | 'options'>,
  cipher: NoteCipher | undefined,
): NotePlace {
  const { clusterId, config } = server.options;
  const monotonicMs = (): number => server.monotonicMs();
  return { files: config.files, dir: config.values.dir, cipher, clusterId, log: server.log, monotonicMs };
}

export const loginOf = ({ isOn, isFree, needsNoPassword, passwords }: UserState): Login | 'none' =>
  isOn ? { passwords: needsNoPassword ? 'any' : passwords, isFree } : 'none';

function loginsOf(users: Users): Logins | null {
  if (!users.isSet) return null;
  return users.all.flatMap((user): Logins => {
    if (user === users.default && !users.isDefaultSet) return [[user.name, { passwords: 'own', isFree: true }]];
    const login = loginOf(user.state);
    return login === 'none' ? [] : [[user.name, login]];
  });
}

export class LoginKeeper implements Service {
  readonly #server: Host;
  readonly #last: LastLogins;
  /** Logins of the machine, as of this count of changes. */
  #own = { changes: -1, users: null as Logins | null, digest: '' };
  /** Count of changes whose logins the note was last given. */
  #keptChanges = -1;

  constructor(server: Host, cipher?: NoteCipher, guardsDefault = false) {
    this.#server = server;
    const { clock, members } = server.options;
    this.#last = new LastLogins({
      place: notePlaceOf(server, cipher),
      clock,
      questions: server.questions,
      hasOthers: members.length > 1,
      guardsDefault,
      isOutdated: () => this.#isOutdated,
    });
    server.questions.answerLater(LOGINS_TOPIC, (question, _, respond) => {
      const answer = (): void => {
        this.#keep();
        respond(this.#last.answerTo(question));
      };
      if (question.isForLogin && !this.#isOutdated) server.catchUps.run(answer);
      else answer();
    });
  }

  /** True while the log cannot confirm this node's users. */
  get #isOutdated(): boolean {
    const { leader, lacksState } = this.#server.engine;
    return leader === 0 || lacksState;
  }

  get #ownLogins(): { readonly users: Logins | null; readonly digest: string } {
    const { users } = this.#server.engine.machine;
    if (this.#own.changes !== users.changes) {
      const logins = loginsOf(users);
      this.#own = { changes: users.changes, users: logins, digest: loginsDigest(logins) };
    }
    return this.#own;
  }

  /** True if the machine has got as far as the note. */
  get #hasCaughtUp(): boolean {
    const { machine } = this.#server.engine;
    return machine.bootstrapped && machine.appliedIndex >= this.#last.index;
  }

  readonly #keep = (): void => {
    if (!this.#hasCaughtUp) return;
    const { machine } = this.#server.engine;
    this.#last.take({ index: machine.seenIndex, users: this.#ownLogins.users });
    this.#keptChanges = machine.users.changes;
  };

  applied(): void {
    if (this.#keptChanges !== this.#server.engine.machine.users.changes) this.#last.file.paced(this.#keep);
  }

  tick(): void {
    this.applied();
  }

  stop(): void {
    this.#keep();
  }

  peersMet(): void {
    this.#last.catchUp();
  }

  refreshesLogins(done: () => void): boolean {
    return this.#last.refreshes(done);
  }

  newerLogin(name: string): Login | 'none' | undefined {
    const last = this.#last;
    // A node may find its leader while a login waits for the members, and is no less behind for that.
    if (!last.hasUsers || this.#hasCaughtUp) return undefined;
    return last.digest === this.#ownLogins.digest ? undefined : (last.find(name) ?? 'none');
  }
}
