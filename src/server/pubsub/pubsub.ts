// Publish and subscribe over all nodes.
//
// What must hold: no node delivers a client's publication before it has applied what that client had written before.
import type { Clock } from '../../base/interfaces/clock.ts';
import type {
  PublicationKind,
  PubSubApi,
  SessionApi,
  SubscriptionKind,
  SubscriptionQuery,
} from '../../commands/api.ts';
import { InboundPublications } from './inbound-publications.ts';
import { decodePubSubMessage, encodeCount, encodeCounted, encodeReceived, type Relayed } from './messages.ts';
import { OutboundPublications } from './outbound-publications.ts';
import { RelayOrder } from './relay-order.ts';
import { type Delivery, type Subscriber, Subscriptions } from './subscriptions.ts';

/** Longest wait for another node's answer. */
const ANSWER_MS_MAX = 1000;

export interface PubSubOptions<S> extends Delivery<S> {
  readonly clock: Clock;
  /** Random number of this process. */
  readonly boot: () => number;
  /** Last entry that is partly applied, and last that is completely applied. */
  readonly seenIndex: () => number;
  readonly appliedIndex: () => number;
  readonly send: (to: number, bytes: Uint8Array) => void;
  /** Called for each publication on this node that did not come by the log. */
  readonly onPublication: (kind: PublicationKind, channel: Uint8Array, message: Uint8Array) => void;
}

interface Question {
  readonly missing: Set<number>;
  readonly counts: Map<string, number>;
  readonly done: (counts: ReadonlyMap<string, number>) => void;
}

export class PubSub<S extends SessionApi & Subscriber> implements PubSubApi {
  readonly #options: PubSubOptions<S>;
  readonly local = new Subscriptions<S>();
  readonly relayOrder = new RelayOrder();
  readonly #inbound = new InboundPublications();
  #outbound: OutboundPublications | undefined;
  #connected: readonly number[] = [];
  readonly #questions = new Map<number, Question>();
  #nextQuestion = 1;

  constructor(options: PubSubOptions<S>) {
    this.#options = options;
  }

  get #out(): OutboundPublications {
    const { clock, boot, send } = this.#options;
    return (this.#outbound ??= new OutboundPublications({
      boot: boot(),
      monotonicMs: () => clock.monotonicMs(),
      endOfTurn: (callback) => clock.endOfTurn(callback),
      send,
    }));
  }

  // --- Clients of this node

  subscribe(session: S, kind: SubscriptionKind, name: string): number {
    return this.local.add(session, kind, name);
  }

  unsubscribe(session: S, kind: SubscriptionKind, name: string): number {
    return this.local.remove(session, kind, name);
  }

  subscriptions(session: S, kind: SubscriptionKind): readonly string[] {
    return [...this.local.of(session, kind)];
  }

  isSubscribed(session: S): boolean {
    return this.local.has(session);
  }

  /** Publishes to this node's subscribers. Apply calls it on every node. */
  publishLocally(kind: PublicationKind, channel: Uint8Array, message: Uint8Array): number {
    return this.local.clients === 0 ? 0 : this.local.deliver(kind, channel, message, this.#options);
  }

  /** `relayed` is given for a publication from another cluster, and is the same object for all of its batch. */
  publish(kind: PublicationKind, channel: Uint8Array, message: Uint8Array, relayed?: Relayed): number {
    if (relayed !== undefined && !this.relayOrder.admits(relayed)) return 0;
    this.#out.add({ index: this.#options.seenIndex(), kind, channel, message, relayed });
    this.#options.onPublication(kind, channel, message);
    return this.publishLocally(kind, channel, message);
  }

  count(wanted: SubscriptionQuery): ReadonlyMap<string, number> {
    return this.local.count(wanted);
  }

  countAll(wanted: SubscriptionQuery, done: (counts: ReadonlyMap<string, number>) => void): void {
    const counts = this.local.count(wanted);
    if (this.#connected.length === 0) return done(counts);
    const id = this.#nextQuestion++;
    this.#questions.set(id, { missing: new Set(this.#connected), counts, done });
    for (const node of this.#connected) this.#options.send(node, encodeCount(id, wanted));
    this.#options.clock.after(ANSWER_MS_MAX, () => this.#conclude(id));
  }

  #conclude(id: number): void {
    const question = this.#questions.get(id);
    if (!this.#questions.delete(id)) return;
    question!.done(question!.counts);
  }

  // --- Other nodes

  /** Takes the connected nodes that understand these messages. */
  connected(nodes: readonly number[]): void {
    this.#connected = nodes;
    this.#out.connected(nodes);
    for (const [id, { missing }] of this.#questions) {
      for (const node of missing) if (!nodes.includes(node)) missing.delete(node);
      if (missing.size === 0) this.#conclude(id);
    }
  }

  /** Handles a message of another node. Unreadable ones are from a later version and are ignored. */
  receive(from: number, bytes: Uint8Array): void {
    const message = decodePubSubMessage(bytes);
    switch (message?.type) {
      case 'publications': {
        const number = this.#inbound.take(from, message);
        if (number !== undefined) this.#options.send(from, encodeReceived(message.boot, number));
        this.applied();
        return;
      }
      case 'received':
        this.#out.acknowledged(from, message.boot, message.number);
        return;
      case 'count':
        this.#options.send(from, encodeCounted(message.id, this.local.count(message.wanted)));
        return;
      case 'counted':
        this.#counted(from, message.id, message.counts);
        return;
      case undefined:
    }
  }

  #counted(from: number, id: number, counts: ReadonlyMap<string, number>): void {
    const question = this.#questions.get(id);
    if (question?.missing.delete(from) !== true) return;
    for (const [name, count] of counts) question.counts.set(name, (question.counts.get(name) ?? 0) + count);
    if (question.missing.size === 0) this.#conclude(id);
  }

  /** Delivers the publications that waited for the entries applied since. */
  applied(): void {
    this.#inbound.deliver(this.#options.appliedIndex(), ({ kind, channel, message, relayed }) => {
      if (relayed !== undefined && !this.relayOrder.admits(relayed)) return;
      this.#options.onPublication(kind, channel, message);
      this.publishLocally(kind, channel, message);
    });
  }

  cron(nowMs: number): void {
    this.#outbound?.cron(nowMs);
  }
}
