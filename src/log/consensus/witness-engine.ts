// Stand-in for the engine on a witness: it answers consensus on the same thread, and applies nothing.
//
// What must hold:
// - [witness-never-ready] A witness never reports readiness, and proposes no entry.
// - [witness-answers-later] This stand-in answers in order, at the end of the turn, never from inside a call of
//   consensus.
import { entryMachineVersion } from '../../base/entry.ts';
import { greatest } from '../../base/extremes.ts';
import { heldBytesOf } from '../../base/held-bytes.ts';
import type { Clock } from '../../base/interfaces/clock.ts';
import type {
  CommittedEntry,
  ConsensusLink,
  ConsensusMessage,
  EngineMessage,
  LogFailure,
  MemberVersion,
  SnapshotReference,
} from '../../base/interfaces/link.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import { decodeLogStart } from './log-start.ts';

export type ConsensusStatus = Extract<ConsensusMessage, { type: 'status' }>;
type RaftState = Omit<Extract<ConsensusMessage, { type: 'state' }>, 'type'>;

/** Unanswered questions that are kept: a leader may never answer. */
const QUESTIONS_MAX = 32;

export interface WitnessEngineOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Called when consensus has stopped; the reason is empty after a clean stop. */
  readonly onStopped: (reason: string) => void;
  /** Called with each message from another member's engine. */
  readonly fromEngine?: (from: number, payload: Uint8Array) => void;
  /** Called with all other members, whenever one comes or goes. */
  readonly peersMet?: (others: readonly MemberVersion[]) => void;
}

export class WitnessEngine implements ConsensusLink {
  readonly #options: WitnessEngineOptions;
  #toConsensus: (message: EngineMessage) => void = () => undefined;
  readonly #outbox: EngineMessage[] = [];
  readonly #statusWaiters: ((status: ConsensusStatus) => void)[] = [];
  /** Questions for a read index without an answer, oldest first. */
  readonly #questions = new Map<number, { index: number }>();
  #lastQuestion = 0;
  state: RaftState = { role: 'follower', leader: 0, term: 0 };
  logFailure: LogFailure | undefined;
  /** Highest machine version among the entries that this process has seen committed. */
  logVersion = 1;

  constructor(options: WitnessEngineOptions) {
    this.#options = options;
  }

  onMessage(handler: (message: EngineMessage) => void): void {
    this.#toConsensus = handler;
  }

  send(message: ConsensusMessage): void {
    if (message.type === 'committed') this.#pass(message.entries);
    else if (message.type === 'state') this.state = message;
    else if (message.type === 'restore') this.#skipTo(message.snapshot);
    else if (message.type === 'status') this.#statusWaiters.shift()?.(message);
    else if (message.type === 'read-state') this.#answer(message.id, message.index);
    else if (message.type === 'log-failed') this.logFailure = message;
    else if (message.type === 'log-mended') this.logFailure = undefined;
    else if (message.type === 'from-engine') this.#options.fromEngine?.(message.from, message.payload);
    else if (message.type === 'versions') this.#options.peersMet?.(message.others);
    else if (message.type === 'stopped') this.#options.onStopped(message.reason);
  }

  toEngine(to: number, payload: Uint8Array): void {
    this.#send({ type: 'to-engine', to, payload });
  }

  status(done: (status: ConsensusStatus) => void): void {
    this.#statusWaiters.push(done);
    this.#send({ type: 'status', id: 0 });
  }

  /** Asks for the leader's commit index, which stays −1 in the result until it is known. */
  readIndex(): { readonly index: number } {
    const question = { index: -1 };
    const id = ++this.#lastQuestion;
    this.#questions.set(id, question);
    this.#questions.delete(id - QUESTIONS_MAX);
    this.#send({ type: 'read-index', id });
    return question;
  }

  #answer(id: number, index: number): void {
    const question = this.#questions.get(id);
    if (question !== undefined) question.index = index;
    this.#questions.delete(id);
  }

  stop(): void {
    this.#send({ type: 'shutdown' });
  }

  #send(message: EngineMessage): void {
    if (this.#outbox.push(message) > 1) return;
    this.#options.clock.endOfTurn(() => {
      for (const next of this.#outbox.splice(0)) this.#toConsensus(next);
    });
  }

  #pass(entries: readonly CommittedEntry[]): void {
    const version = greatest(entries.map(({ bytes }) => entryMachineVersion(bytes)));
    if (version > this.logVersion) {
      this.logVersion = version;
      this.#send({ type: 'log-version', version });
    }
    const bytes = entries.reduce((sum, entry) => sum + heldBytesOf(entry.bytes), 0);
    this.#send({ type: 'applied', index: entries.at(-1)?.index ?? 0, bytes });
  }

  /** Begins the log anew after the leader's snapshot, without fetching it. */
  #skipTo({ index, term, reference }: SnapshotReference): void {
    const start = decodeLogStart(reference);
    if (start === undefined) return this.#send({ type: 'restore-failed', index });
    this.#options.logger.info(
      { index },
      "too far behind for the leader's log: this log begins anew after its snapshot",
    );
    this.#send({ type: 'restored', base: { index, term, timeMs: start.timeMs }, configuration: start.configuration });
    this.#send({ type: 'published', snapshot: { index, term, reference: start.reference } });
  }
}
