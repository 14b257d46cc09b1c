// Finds the directives that must be the same on all members, and are not: those with the scope `compared`, and joint
// settings while each node still goes by its own value. A member answers the question with JSON: for each directive,
// HMACs of its value, one for each of its cluster-secrets.
//
// What must hold:
// - No value travels, and no hash that could be tested without the secret. The question is a new nonce each time. The
//   secret can be empty only where the peer ports listen on loopback.
// - Members with the same value share an HMAC also while the secret is being replaced, since they share a secret.
// - A member that leaves a directive out counts for nothing in it: the directive does not apply there, or its release
//   does not compare it.
import type { Alert } from '../../base/alert.ts';
import { isRecord } from '../../base/checks.ts';
import { clusterSecretsOf } from '../../base/cluster-secrets.ts';
import { randomHex } from '../../base/interfaces/entropy.ts';
import { isJointSetting, UNDECIDED } from '../../base/replicated-settings.ts';
import { hmacHex } from '../../base/sha.ts';
import { storeAddressOf } from '../../base/store-address.ts';
import {
  clientPortOf,
  type ConfigValues,
  directive,
  DIRECTIVE_NAMES,
  type DirectiveName,
} from '../config/directives.ts';
import type { ServerHost } from '../host.ts';
import type { Outcome, PeerQuestions } from '../peer-questions.ts';
import { jsonCodec, TEXT, type Topic } from '../peer-topics.ts';

type Host = Pick<ServerHost, 'engine' | 'group' | 'options' | 'questions'>;

/** HMACs by directive, separated by spaces. */
type Answer = Readonly<Record<string, string | undefined>>;

const isAnswer = (value: unknown): value is Answer =>
  isRecord(value) && Object.values(value).every((hmacs) => typeof hmacs === 'string');
const TOPIC: Topic<string, Answer> = { name: 'directives', question: TEXT, answer: jsonCodec(isAnswer) };
const NONCE_DIGITS = 32;

/** Returns what the members must share of a directive; undefined: this node has no say in it. */
function comparedOf(name: DirectiveName, { engine, options }: Host): string | number | boolean | undefined {
  const { values, hasObjectStore } = options.config;
  const text = directive(name).format(values[name]);
  if (isJointSetting(name) ? engine.machine.settings[name] !== UNDECIDED : directive(name).scope !== 'compared')
    return undefined;
  const hasCache = values['memcached-port'] !== 0;
  // Redirects and auto discovery take another member's port to be as far from its client port as this node's is.
  const offsetOf = (port: number): number | undefined => (port === 0 ? undefined : port - clientPortOf(values));
  switch (name) {
    // The handshake compares it. A member with another secret is `member-down`, or `previous-secret`.
    case 'cluster-secret':
      return undefined;
    case 'requirepass':
      return engine.loading || engine.machine.users.isDefaultSet ? undefined : text;
    case 'object-store':
      return hasObjectStore && storeAddressOf(text);
    case 'object-store-key-file':
      return options.keyFingerprint ?? text !== '';
    // The paths of files are each node's own.
    case 'audit-log':
    case 'token-key-file':
      return text !== '';
    case 'tls-port':
      return values['cluster-announce-tls-port'] === 0 ? offsetOf(values[name]) : undefined;
    case 'tls-auth-clients':
      return values['tls-port'] === 0 ? undefined : text;
    case 'memcached-port':
      return offsetOf(values[name]);
    case 'memcached-user':
    case 'memcached-database':
    case 'memcached-maxmemory':
      return hasCache ? text : undefined;
    // Only founders need the slots.
    case 'shard-slots':
      return text || undefined;
    default:
      return text;
  }
}

function answerOf(
  values: Readonly<ConfigValues>,
  nonce: string,
  valueOf: (name: DirectiveName) => string | number | boolean | undefined,
): Answer {
  const secrets = clusterSecretsOf(values).filter((secret) => secret !== undefined);
  const answer: Record<string, string> = {};
  for (const name of DIRECTIVE_NAMES) {
    const value = valueOf(name);
    if (value === undefined) continue;
    const text = JSON.stringify(['holdfast directive', nonce, name, value]);
    answer[name] = secrets.map((secret) => hmacHex(secret, text)).join(' ');
  }
  return answer;
}

/** Makes a witness answer. It has neither clients nor a backup, but its log has all writes. */
export function answerAsWitness(questions: PeerQuestions, values: Readonly<ConfigValues>): void {
  questions.answerWith(TOPIC, (nonce) =>
    answerOf(values, nonce, (name) => (name === 'disk-encryption' ? directive(name).format(values[name]) : undefined)),
  );
}

export class DirectiveAlerts {
  readonly #server: Host;

  constructor(server: Host) {
    this.#server = server;
    server.questions.answerWith(TOPIC, (nonce) => this.#answer(nonce));
  }

  /** Asks the members, and calls `done` within `waitMs`. */
  gather(waitMs: number, done: (alerts: readonly Alert[]) => void): void {
    const { options, questions } = this.#server;
    const nonce = randomHex(options.entropy, NONCE_DIGITS);
    const judge = ({ answers }: Outcome<Answer>): void => {
      const all = new Map(answers).set(options.nodeId, this.#answer(nonce));
      done(DIRECTIVE_NAMES.flatMap((name) => this.#judge(name, all) ?? []));
    };
    questions.ask(TOPIC, nonce, judge, { waitMs, withWitnesses: true });
  }

  #answer(nonce: string): Answer {
    return answerOf(this.#server.options.config.values, nonce, (name) => comparedOf(name, this.#server));
  }

  #judge(compared: DirectiveName, answers: ReadonlyMap<number, Answer>): Alert | undefined {
    const sides: Array<{ readonly hmacs: readonly string[]; readonly names: string[] }> = [];
    for (const { id, name } of this.#server.group.states) {
      const hmacs = answers.get(id)?.[compared]?.split(' ');
      if (hmacs === undefined) continue;
      const side = sides.find((known) => known.hmacs.some((hmac) => hmacs.includes(hmac)));
      if (side === undefined) sides.push({ hmacs, names: [name] });
      else side.names.push(name);
    }
    if (sides.length < 2) return undefined;
    return {
      name: compared === 'requirepass' ? 'passwords-differ' : 'directives-differ',
      severity: 'warning',
      member: '',
      text: `The members do not agree on ${compared}: ${sides.map(({ names }) => names.join(', ')).join(' against ')}`,
      advice: adviceOn(compared),
    };
  }
}

function adviceOn(name: DirectiveName): string {
  if (name === 'requirepass')
    return 'Run CONFIG SET requirepass on any one member, which sets it on all, and put that password into their configuration files';
  if (name === 'tls-port' || name === 'memcached-port') return 'Keep it equally far from the client port on each';
  if (name === 'object-store-key-file') return 'Give each the same keys, and restart those that you change';
  const { runtime, scope } = directive(name);
  return runtime && scope === 'compared'
    ? `Run CONFIG SET ${name} with the same value on each, and correct their configuration files`
    : 'Give each the same value in its configuration, and restart those that you change';
}
