// Finds members whose requirepass differs while the default user is not set, so that a password opens only some nodes.
// A member answers the question with HMACs of its password, separated by spaces: one for each of its cluster-secrets.
//
// What must hold:
// - No password travels, and no hash that could be tested without the secret. The question is a new nonce each time.
//   The secret can be empty only where the peer ports listen on loopback.
// - Members with the same password share an HMAC also while the secret is being replaced, since they share a secret.
// - A member without an answer counts for nothing: its requirepass may not apply.
import type { Alert } from '../../base/alert.ts';
import { clusterSecretsOf } from '../../base/cluster-secrets.ts';
import { randomHex } from '../../base/interfaces/entropy.ts';
import { hmacHex } from '../../base/sha.ts';
import type { ServerHost } from '../host.ts';
import type { Outcome } from '../peer-questions.ts';
import { TEXT, type Topic } from '../peer-topics.ts';

type Host = Pick<ServerHost, 'engine' | 'group' | 'options' | 'questions'>;

const TOPIC: Topic<string, string> = { name: 'password', question: TEXT, answer: TEXT };
const NONCE_DIGITS = 32;

export class PasswordAlert {
  readonly #server: Host;

  constructor(server: Host) {
    this.#server = server;
    server.questions.answerWith(TOPIC, (nonce) => this.#answer(nonce));
  }

  /** Asks the members, and calls `done` within `waitMs`. */
  gather(waitMs: number, done: (alert: Alert | undefined) => void): void {
    const { options, questions } = this.#server;
    const nonce = randomHex(options.entropy, NONCE_DIGITS);
    const judge = ({ answers }: Outcome<string>): void =>
      done(this.#judge(new Map<number, string | undefined>(answers).set(options.nodeId, this.#answer(nonce))));
    questions.ask(TOPIC, nonce, judge, { waitMs });
  }

  #answer(nonce: string): string | undefined {
    const { engine, options } = this.#server;
    if (engine.loading || engine.machine.users.isDefaultSet) return undefined;
    const { values } = options.config;
    const text = JSON.stringify(['holdfast password', nonce, values.requirepass]);
    return clusterSecretsOf(values)
      .flatMap((secret) => (secret === undefined ? [] : hmacHex(secret, text)))
      .join(' ');
  }

  #judge(answers: ReadonlyMap<number, string | undefined>): Alert | undefined {
    const sides: Array<{ readonly hmacs: readonly string[]; readonly names: string[] }> = [];
    for (const { id, name } of this.#server.group.states) {
      const hmacs = answers.get(id)?.split(' ');
      if (hmacs === undefined) continue;
      const side = sides.find((known) => known.hmacs.some((hmac) => hmacs.includes(hmac)));
      if (side === undefined) sides.push({ hmacs, names: [name] });
      else side.names.push(name);
    }
    if (sides.length < 2) return undefined;
    return {
      name: 'passwords-differ',
      severity: 'warning',
      member: '',
      text: `The members do not agree on requirepass: ${sides.map(({ names }) => names.join(', ')).join(' against ')}`,
      advice: 'Run CONFIG SET requirepass with the same password on each, and correct their configuration files',
    };
  }
}
