// Finds out that every member with data waits for a snapshot. Only a member that has its data can write one, so that
// wait never ends by itself, and an operator must be told.
//
// What must hold: the verdict needs an answer from every other member with data. One that is down may still have its data.
import { isCount, isRecord } from '../base/checks.ts';
import type { ServerHost } from './host.ts';
import type { Alert } from '../base/alert.ts';
import { missingOf } from './peer-questions.ts';
import { jsonCodec, NOTHING, type Topic } from './peer-topics.ts';
import type { Service } from './service.ts';

type Host = Pick<ServerHost, 'engine' | 'group' | 'log' | 'options' | 'questions'>;

/** Snapshot that a member has looked for in vain. */
interface Wait {
  /** Earliest entry that the snapshot may end at; 0: the member waits for none. */
  readonly index: number;
  /** True if the member cannot replay that entry, since it has crashed there. */
  readonly hasCrashed: boolean;
}

const isWait = (value: unknown): value is Wait =>
  isRecord(value) && isCount(value['index']) && typeof value['hasCrashed'] === 'boolean';

const TOPIC: Topic<null, Wait> = { name: 'snapshot-wait', question: NOTHING, answer: jsonCodec(isWait) };
const ASK_MS = 2000;

/** Returns why no member will ever serve without an operator, and what to do: one line of ASCII without "=". */
export const whyStranded = ({ services }: Pick<ServerHost, 'services'>): string | undefined =>
  services.find((service) => service instanceof SnapshotWait)?.reason;

export class SnapshotWait implements Service {
  readonly #server: Host;
  /** Waits of the other members, while all of them have one. */
  #others: readonly Wait[] | undefined;
  /** Time of the next question; Infinity while one is open. */
  #askMs = 0;
  #logged: string | undefined;

  constructor(server: Host) {
    this.#server = server;
    server.questions.answerWith(TOPIC, () => this.#own);
  }

  get #own(): Wait {
    const { engine, group } = this.#server;
    const index = engine.snapshotInstall.missingIndex;
    return { index, hasCrashed: index > 0 && group.poison.isStopped && group.poison.at?.index === index };
  }

  get #name(): string {
    const { group, options } = this.#server;
    return group.member(options.nodeId)?.name ?? options.config.values['node-id'];
  }

  /** Returns the fault and the way out, or undefined while some member may get its data. */
  get #verdict(): { readonly fault: string; readonly advice: string } | undefined {
    if (this.#others === undefined || this.#own.index === 0) return undefined;
    const waits = [this.#own, ...this.#others];
    const crashes = waits.filter(({ hasCrashed }) => hasCrashed);
    const index = (crashes.length > 0 ? crashes : waits).reduce((least, wait) => Math.min(least, wait.index), Infinity);
    const { clusterId } = this.#server.options;
    const fault = `all members wait for a snapshot of entry ${index} or later, and none can write one`;
    if (crashes.length === 0)
      return {
        fault,
        advice:
          'Put such a snapshot back into the object store, or restart all members with ' +
          `restore-to-moment ${clusterId} and a moment that the backup covers`,
      };
    // All members must get the same line, so each names the same survivor.
    const [survivor] = this.#server.group.states.filter(({ hasData }) => hasData).map(({ name }) => name);
    const line = `restore-from-survivor ${clusterId} ${survivor ?? this.#name}`;
    return {
      fault: `${fault}, since that entry crashes them`,
      advice:
        `If they lacked memory, give them more, and restart all members with ${line}. ` +
        `Otherwise add ${index - 1} to that line, which drops the writes from entry ${index} on`,
    };
  }

  get reason(): string | undefined {
    const verdict = this.#verdict;
    return verdict && `${verdict.fault}. ${verdict.advice}`;
  }

  tick(nowMs: number): void {
    const { engine, log, questions } = this.#server;
    const { reason } = this;
    if (reason !== undefined && reason !== this.#logged) log.error({ reason }, 'no member can get its data');
    this.#logged = reason ?? this.#logged;
    if (engine.snapshotInstall.missingIndex === 0) return void (this.#others = undefined);
    if (nowMs < this.#askMs) return;
    this.#askMs = Infinity;
    questions.ask(TOPIC, null, (outcome) => {
      const waits = [...outcome.answers.values()];
      this.#askMs = nowMs + ASK_MS;
      this.#others = missingOf(outcome).length === 0 && waits.every(({ index }) => index > 0) ? waits : undefined;
    });
  }

  ownAlerts(): readonly Alert[] {
    const verdict = this.#verdict;
    if (verdict === undefined) return [];
    const text = `No member has data: ${verdict.fault}`;
    return [{ name: 'all-wait-for-snapshot', severity: 'critical', member: this.#name, text, advice: verdict.advice }];
  }
}
