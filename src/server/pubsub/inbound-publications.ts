// Publications on their way to this node's subscribers. They wait here until this node has applied the log as far as
// their sender had. This node's own publications wait too, if others are ahead of them.
//
// What must hold:
// - Each publication of a sender's boot is delivered once, in the order of the numbers. No client gets it before this
//   node has applied the log up to its index.
// - Waiting publications are in the order of their indexes, and those of one index in the order of their arrival. A
//   node gives its own publications no lower index than any that it has received. So no publication overtakes one that
//   both its sender and this node had received before.
// - `onGap` is called before any publication is delivered that follows a lost one of its node.
import { MiB } from '../../base/limits.ts';
import type { Publication, Publications, Report, Rumour } from './messages.ts';
import { AWAY_MS_MAX } from './outbound-publications.ts';

/** Limit for a sender's waiting publications. More are ignored, and it sends them again. */
const WAITING_BYTES_MAX = 64 * MiB;
/** Boots of one node that are remembered, so that a late message is not taken for a new one. */
const BOOTS_MAX = 8;
/** Memory of a waiting publication beside its bytes. */
const PUBLICATION_BYTES = 300;

const bytesOf = ({ channel, message }: Publication): number => PUBLICATION_BYTES + channel.length + message.length;

/** Publications of one boot of one node. */
class Stream {
  readonly node: number;
  readonly boot: number;
  /** Number up to which all publications have arrived or were given up. */
  received: number;
  /** Highest number that is known to exist. If it is above `received`, publications are missing. */
  known = 0;
  /** Time since which publications are missing, and none has arrived. */
  missingSinceMs: number | undefined;
  /** Index of the newest publication. */
  index = 0;
  waitingBytes = 0;
  /** Number up to which none waits; valid while some do. */
  beforeWaiting = 0;
  /** Number up to which the sender wants no counts. */
  answered = 0;
  /** `delivered` of the last report. */
  reported = 0;
  /** Numbers above `answered` that had subscribers, each followed by their count. */
  readonly counts: number[] = [];

  constructor(node: number, boot: number, received: number) {
    this.node = node;
    this.boot = boot;
    this.received = received;
  }

  forgetCounts(answered: number): void {
    this.answered = Math.max(this.answered, answered);
    this.counts.splice(0, this.#countsUpTo(answered));
  }

  #countsUpTo(number: number): number {
    let at = this.counts.length;
    while (at > 0 && this.counts[at - 2]! > number) at -= 2;
    return at;
  }

  report(): Report {
    const { boot, received, reported: after } = this;
    const delivered = this.waitingBytes === 0 ? received : this.beforeWaiting;
    this.reported = delivered;
    return { boot, received, after, delivered, counts: this.counts.slice(this.#countsUpTo(after)) };
  }
}

interface Waiting {
  readonly stream: Stream;
  readonly number: number;
  readonly index: number;
  readonly publication: Publication;
}

export interface InboundHost {
  appliedIndex(): number;
  /** Returns false if no client of this node would get the publication, which then need not wait for the log. */
  isWanted(publication: Publication): boolean;
  /** Returns the number of subscribers. */
  deliver(publication: Publication): number;
  report(node: number, report: Report): void;
  /** Called when publications of this node will never be delivered here. */
  onGap(node: number): void;
}

export class InboundPublications {
  readonly #host: InboundHost;
  /** Streams of each other node, the newest last. */
  readonly #streams = new Map<number, Stream[]>();
  #own: Stream | undefined;
  readonly #waiting: Waiting[] = [];
  /** Streams whose senders must get a report. */
  readonly #unreported = new Set<Stream>();
  /** Highest index of a publication that has arrived. */
  highestIndex = 0;

  constructor(host: InboundHost) {
    this.#host = host;
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  /** `received` is the number from which a new stream begins. */
  #streamOf(node: number, boot: number, received: number): Stream {
    const streams = this.#streams.get(node) ?? [];
    const found = streams.find((stream) => stream.boot === boot);
    if (found !== undefined) return found;
    // The node has restarted, and has lost its queue.
    for (const former of streams) this.#giveUp(former, former.known);
    const stream = new Stream(node, boot, received);
    this.#streams.set(node, [...streams, stream].slice(-BOOTS_MAX));
    return stream;
  }

  #giveUp(stream: Stream, number: number): void {
    if (number <= stream.received) return;
    stream.received = number;
    stream.missingSinceMs = undefined;
    this.#host.onGap(stream.node);
  }

  /** Queues another node's publications. Call `deliver` afterwards. */
  take(from: number, { boot, floor, first, publications, progress }: Publications): void {
    // An earlier boot of this node had other subscribers, so nothing is missing that it has acknowledged.
    const stream = this.#streamOf(from, boot, progress.acknowledged);
    stream.forgetCounts(progress.answered);
    this.#giveUp(stream, floor - 1);
    stream.known = Math.max(stream.known, first + publications.length - 1);
    // The sender repeats what is missing, and this message with it.
    if (first > stream.received + 1 || stream.waitingBytes > WAITING_BYTES_MAX) return;
    if (publications.length === 0) stream.reported = 0;
    this.#queue(stream, publications.slice(stream.received + 1 - first));
    this.#unreported.add(stream);
  }

  /** Queues a publication of this node behind those that wait. Returns false if too many of them wait. */
  takeOwn(node: number, boot: number, number: number, answered: number, publication: Publication): boolean {
    const stream = (this.#own ??= new Stream(node, boot, 0));
    if (stream.waitingBytes > WAITING_BYTES_MAX) return false;
    stream.received = number - 1;
    if (answered > stream.answered) stream.forgetCounts(answered);
    this.#queue(stream, [publication]);
    return true;
  }

  /** Notes what a third node has heard of publications for this one. */
  takeRumour({ sender, boot, acknowledged, last }: Rumour): void {
    const stream = this.#streamOf(sender, boot, acknowledged);
    stream.known = Math.max(stream.known, last);
  }

  #queue(stream: Stream, publications: readonly Publication[]): void {
    if (publications.length === 0) return;
    const waiting = this.#waiting;
    if (stream.waitingBytes === 0) stream.beforeWaiting = stream.received;
    stream.missingSinceMs = undefined;
    const firstIndex = Math.max(stream.index, publications[0]!.index);
    const later = waiting.splice(waiting.findLastIndex(({ index }) => index <= firstIndex) + 1);
    let at = 0;
    for (const publication of publications) {
      const index = (stream.index = Math.max(stream.index, publication.index));
      while (at < later.length && later[at]!.index <= index) waiting.push(later[at++]!);
      waiting.push({ stream, number: ++stream.received, index, publication });
      stream.waitingBytes += bytesOf(publication);
    }
    while (at < later.length) waiting.push(later[at++]!);
    this.highestIndex = Math.max(this.highestIndex, stream.index);
  }

  /** Delivers the publications that are due, and sends each sender one report. */
  deliver(): void {
    if (this.#waiting.length > 0) this.#deliverDue();
    if (this.#unreported.size === 0) return;
    for (const stream of this.#unreported) this.#host.report(stream.node, stream.report());
    this.#unreported.clear();
  }

  #deliverDue(): void {
    const host = this.#host;
    const appliedIndex = host.appliedIndex();
    let due = 0;
    try {
      for (const { stream, number, index, publication } of this.#waiting) {
        if (index > appliedIndex && host.isWanted(publication)) break;
        due++;
        stream.waitingBytes -= bytesOf(publication);
        stream.beforeWaiting = number;
        this.#unreported.add(stream);
        const count = host.deliver(publication);
        if (count > 0 && number > stream.answered) stream.counts.push(number, count);
      }
    } finally {
      this.#waiting.splice(0, due);
    }
  }

  /** Gives up publications that have been missing for longer than their sender would keep them. */
  cron(nowMs: number): void {
    for (const streams of this.#streams.values()) {
      for (const stream of streams) {
        if (stream.known <= stream.received) continue;
        stream.missingSinceMs ??= nowMs;
        if (nowMs - stream.missingSinceMs > AWAY_MS_MAX) this.#giveUp(stream, stream.known);
      }
    }
  }
}
