// Publish and subscribe over all nodes.
//
// What must hold:
// - No node delivers a client's publication before it has applied what that client had written before.
// - A message from the log does not overtake a plain one that this node has received (sessions/logged-messages.ts).
// - PUBLISH is answered once this node and all connected nodes have delivered (awaited-deliveries.ts).
// - `onGap` is called as soon as this node knows that its subscribers will never get a publication.
import type { Clock } from '../../base/interfaces/clock.ts';
import type { MemberVersion } from '../../base/interfaces/link.ts';
import type {
  CountsOrError,
  PublicationKind,
  PubSubApi,
  SessionApi,
  SubscriptionCounts,
  SubscriptionKind,
  SubscriptionQuery,
} from '../../commands/api.ts';
import type { Reply } from '../../resp/reply.ts';
import { type Outcome, type PeerQuestions, silenceError } from '../peer-questions.ts';
import type { OwnMessages } from '../peer-topics.ts';
import { AwaitedDeliveries } from './awaited-deliveries.ts';
import { InboundPublications } from './inbound-publications.ts';
import {
  decodePubSubMessage,
  encodeCount,
  encodeCounted,
  encodeReport,
  type Publication,
  type Relayed,
  type Report,
} from './messages.ts';
import { OutboundPublications } from './outbound-publications.ts';
import { RelayOrder } from './relay-order.ts';
import { type Delivery, type Subscriber, Subscriptions } from './subscriptions.ts';

/** Counts travel in messages of their own, since names of channels are bytes. */
const COUNT_TOPIC: OwnMessages<SubscriptionQuery> = { name: 'subscribers', message: encodeCount };

const NO_BYTES = new Uint8Array(0);

/** Judge of the members that are not connected (absent-members.ts). */
export interface Absences {
  /** Calls back with an error reply, unless the members with these names have no subscribers. */
  check(absent: readonly string[], done: (error: string | undefined) => void): void;
  leave(): void;
  peersMet(others: readonly MemberVersion[]): void;
  cron(): void;
}

export interface PubSubOptions<S> extends Delivery<S> {
  readonly clock: Clock;
  readonly node: number;
  readonly questions: Pick<PeerQuestions, 'answered' | 'ask'>;
  readonly absentMembers: Absences;
  /** Calls back after the delay, and then sends the replies. */
  readonly after: (delayMs: number, callback: () => void) => void;
  /** Random number of this process. */
  readonly boot: () => number;
  /** Last entry that is partly applied, and last that is completely applied. */
  readonly seenIndex: () => number;
  readonly appliedIndex: () => number;
  readonly send: (to: number, bytes: Uint8Array) => void;
  /** Called for each publication on this node that did not come by the log. */
  readonly onPublication: (kind: PublicationKind, channel: Uint8Array, message: Uint8Array) => void;
  /** Returns whether `onPublication` passes publications on to a client. */
  readonly hasReplicas: () => boolean;
  /** Leaves the place of an integer in `reply`. Returns the function that fills it. */
  readonly replyLater: (session: S, reply: Reply, commandBytes: number) => (value: number) => void;
  /** Called when subscribers have missed publications of this member; undefined: of another cluster. */
  readonly onGap: (node: number | undefined) => void;
  /** Called when PUBLISH stops waiting for a member. */
  readonly onSkipped: (node: number) => void;
}

export class PubSub<S extends SessionApi & Subscriber> implements PubSubApi {
  readonly #options: PubSubOptions<S>;
  readonly local = new Subscriptions<S>();
  readonly relayOrder: RelayOrder;
  readonly #inbound: InboundPublications;
  readonly #awaited: AwaitedDeliveries;
  #outbound: OutboundPublications | undefined;

  constructor(options: PubSubOptions<S>) {
    const { after, appliedIndex, clock, hasReplicas, node, onGap, onSkipped, send } = options;
    this.#options = options;
    this.relayOrder = new RelayOrder(() => onGap(undefined));
    this.#awaited = new AwaitedDeliveries({
      monotonicMs: () => clock.monotonicMs(),
      after,
      last: () => this.#outbound?.last ?? 0,
      onSkipped,
    });
    this.#awaited.setNodes([node]);
    this.#inbound = new InboundPublications({
      appliedIndex,
      isWanted: ({ kind, channel }) => kind !== 'lost' && (hasReplicas() || this.local.mayHear(kind, channel)),
      deliver: (publication) => this.#deliver(publication),
      report: (to, report) => (to === node ? this.#awaited.reported(node, report) : send(to, encodeReport(report))),
      onGap,
    });
  }

  get #out(): OutboundPublications {
    return (this.#outbound ??= this.#makeOutbound());
  }

  #makeOutbound(): OutboundPublications {
    const { clock, boot, node, send } = this.#options;
    return new OutboundPublications({
      node,
      boot: boot(),
      monotonicMs: () => clock.monotonicMs(),
      endOfTurn: (callback) => clock.endOfTurn(callback),
      send,
      answered: () => this.#awaited.answered,
      deliveredBy: (id) => this.#awaited.deliveredBy(id),
    });
  }

  /** True while a publisher waits for other nodes. */
  get isAwaiting(): boolean {
    return !this.#awaited.isEmpty;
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

  /** Publishes on all nodes, and waits for none. */
  publish(kind: PublicationKind, channel: Uint8Array, message: Uint8Array): void {
    this.#publish(kind, channel, message, undefined);
  }

  publishAndReply(session: S, reply: Reply, kind: PublicationKind, channel: Uint8Array, message: Uint8Array): void {
    const count = this.#publish(kind, channel, message, undefined);
    const { last } = this.#out;
    if (last <= this.#awaited.reach) reply.integer(count);
    else this.#awaited.wait(last, count, this.#options.replyLater(session, reply, channel.length + message.length));
  }

  /**
   * Publishes a batch of another cluster: channels and messages in turn. An empty batch says that earlier ones were
   * lost.
   */
  relay(args: readonly Uint8Array[], relayed: Relayed): void {
    if (args.length === 0) this.#publish('lost', NO_BYTES, NO_BYTES, relayed);
    for (let i = 0; i < args.length; i += 2) this.#publish('channel', args[i]!, args[i + 1]!, relayed);
  }

  /** Calls back once the batch just relayed is delivered, as PUBLISH would answer. */
  whenRelayed(done: () => void): void {
    const { last } = this.#out;
    if (last <= this.#awaited.reach) done();
    else this.#awaited.wait(last, 0, done);
  }

  /** Returns the number of this node's subscribers, or 0 if they get the publication later. */
  #publish(kind: Publication['kind'], channel: Uint8Array, message: Uint8Array, relayed: Relayed | undefined): number {
    const { boot, node, onGap, seenIndex } = this.#options;
    const inbound = this.#inbound;
    const publication = { index: Math.max(seenIndex(), inbound.highestIndex), kind, channel, message, relayed };
    const number = this.#out.add(publication);
    this.#awaited.advanced(node, number, inbound.isEmpty ? number : 0);
    if (inbound.isEmpty) return this.#deliver(publication);
    const answered = Math.min(this.#awaited.answered, number - 1);
    if (!inbound.takeOwn(node, boot(), number, answered, publication)) onGap(node);
    return 0;
  }

  #deliver({ kind, channel, message, relayed }: Publication): number {
    if (relayed !== undefined && !this.relayOrder.admits(relayed)) return 0;
    if (kind === 'lost') {
      this.#options.onGap(undefined);
      return 0;
    }
    this.#options.onPublication(kind, channel, message);
    return this.publishLocally(kind, channel, message);
  }

  count(wanted: SubscriptionQuery): SubscriptionCounts {
    return this.local.count(wanted);
  }

  countOthers(wanted: SubscriptionQuery, done: (counts: CountsOrError) => void): void {
    this.#options.questions.ask(COUNT_TOPIC, wanted, (outcome: Outcome<SubscriptionCounts>) => {
      const counts = new Map<string, number>();
      for (const answer of outcome.answers.values())
        for (const [name, count] of answer) counts.set(name, (counts.get(name) ?? 0) + count);
      const silence = silenceError(outcome);
      if (silence !== undefined) done(silence);
      else this.#options.absentMembers.check(outcome.absent, (error) => done(error ?? counts));
    });
  }

  // --- Other nodes

  /** Takes the connected nodes with data, and all other members. */
  connected(nodes: readonly number[], others: readonly MemberVersion[]): void {
    const receivers = others
      .filter(({ hasData }) => hasData !== false)
      .map(({ id }) => ({ id, isConnected: nodes.includes(id) }));
    this.#options.absentMembers.peersMet(others);
    this.#out.setReceivers(receivers);
    this.#awaited.setNodes([this.#options.node, ...nodes]);
  }

  /** Handles a message of another node. Unreadable ones are from a later version and are ignored. */
  receive(from: number, bytes: Uint8Array): void {
    const message = decodePubSubMessage(bytes);
    switch (message?.type) {
      case 'publications':
        this.#inbound.take(from, message);
        this.#inbound.deliver();
        return;
      case 'report':
        if (message.boot === this.#options.boot()) this.#reported(from, message);
        return;
      case 'rumour':
        if (message.receiver === this.#options.node) this.#inbound.takeRumour(message);
        else if (message.sender === from && this.#out.isConnected(message.receiver))
          this.#options.send(message.receiver, bytes);
        return;
      case 'count':
        this.#options.send(from, encodeCounted(message.id, this.local.count(message.wanted)));
        return;
      case 'counted':
        this.#options.questions.answered(from, message.id, message.counts);
        return;
      case undefined:
    }
  }

  #reported(from: number, report: Report): void {
    const isWhole = this.#awaited.reported(from, report);
    this.#out.acknowledged(from, report.received);
    if (!isWhole) this.#out.probe(from);
  }

  /** Delivers the publications that waited for the entries applied since. */
  applied(): void {
    this.#inbound.deliver();
  }

  /** Call it at the end of a clean stop, while the other members can still be told. */
  leave(): void {
    this.#options.absentMembers.leave();
  }

  cron(nowMs: number): void {
    this.#options.absentMembers.cron();
    this.#outbound?.cron(nowMs);
    this.#inbound.cron(nowMs);
    // The subscribers that a publication waited for may have left.
    this.#inbound.deliver();
  }
}
