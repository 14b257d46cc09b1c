// Link between the two threads (src/base/interfaces/link.ts), as a channel in each direction (ring-channel.ts).
//
// The two messages that every entry needs travel as frames, if they fit. Their numbers are float64:
//   propose     id, term, then the entry
//   committed   a frame for each entry: COMMITTED_NUMBERS numbers, then its bytes
//
// All others are posted. postMessage clones the whole buffer behind a view, so every Uint8Array is brought into a buffer
// of its own, which is moved.
import { MessageChannel, type MessagePort } from 'node:worker_threads';
import { arbitraryBytes, copyBytes } from '../base/bytes.ts';
import type {
  CommittedEntry,
  ConsensusLink,
  ConsensusMessage,
  EngineLink,
  EngineMessage,
} from '../base/interfaces/link.ts';
import { KiB, MiB } from '../base/limits.ts';
import { createRing, type FrameReader, type RingMemory } from './frame-ring.ts';
import { ChannelReceiver, ChannelSender } from './ring-channel.ts';

const PROPOSALS_RING_BYTES = 256 * KiB;
/** Also the most that an engine which applies late is behind: what does not fit is posted, and that wakes it. */
const COMMITTED_RING_BYTES = 1 * MiB;
const PROPOSAL_NUMBERS = 2;
const COMMITTED_NUMBERS = 7;
const NO_BYTES = new Uint8Array(0);

/** End of the link for one thread. It can be posted there, with `port` in the transfer list. */
export interface LinkEnd {
  readonly port: MessagePort;
  readonly outgoing: RingMemory;
  readonly incoming: RingMemory;
}

export function createLink(): { readonly engine: LinkEnd; readonly consensus: LinkEnd } {
  const { port1, port2 } = new MessageChannel();
  const [proposals, committed] = [createRing(PROPOSALS_RING_BYTES), createRing(COMMITTED_RING_BYTES)];
  return {
    engine: { port: port1, outgoing: proposals, incoming: committed },
    consensus: { port: port2, outgoing: committed, incoming: proposals },
  };
}

export class PortEngineLink implements EngineLink {
  readonly #port: MessagePort;
  readonly #sender: ChannelSender<EngineMessage>;
  readonly #receiver: ChannelReceiver<ConsensusMessage, CommittedEntry>;

  constructor({ port, outgoing, incoming }: LinkEnd) {
    this.#port = port;
    this.#sender = new ChannelSender(port, outgoing);
    this.#receiver = new ChannelReceiver(port, incoming, readCommitted);
  }

  propose(id: number, term: number, entry: Uint8Array): void {
    const at = this.#sender.begin(8 * PROPOSAL_NUMBERS + entry.length);
    if (at < 0) return this.send({ type: 'propose', id, term, entry: copyBytes(entry) });
    const { bytes, doubles } = this.#sender.ring;
    doubles[at / 8] = id;
    doubles[at / 8 + 1] = term;
    bytes.set(entry, at + 8 * PROPOSAL_NUMBERS);
    this.#sender.ring.end();
    this.#sender.wake();
  }

  send(message: EngineMessage): void {
    switch (message.type) {
      case 'propose': {
        const entry = whole(message.entry);
        this.#sender.post({ ...message, entry }, [entry.buffer]);
        return;
      }
      case 'forward': {
        const records = whole(message.records);
        this.#sender.post({ ...message, records }, [records.buffer]);
        return;
      }
      case 'to-engine': {
        const payload = copyBytes(message.payload);
        this.#sender.post({ ...message, payload }, [payload.buffer]);
        return;
      }
      case 'chunk': {
        const { answer } = message;
        if ('absent' in answer) return this.#sender.post(message);
        const bytes = whole(answer.bytes);
        this.#sender.post({ ...message, answer: { ...answer, bytes } }, [bytes.buffer]);
        return;
      }
      default:
        this.#sender.post(message);
    }
  }

  onMessage(handler: (message: ConsensusMessage) => void): void {
    this.#receiver.start({ message: handler, items: (entries) => handler({ type: 'committed', entries }) });
  }

  poll(): void {
    this.#receiver.poll();
  }

  wakesForEntries(wakes: boolean): void {
    this.#receiver.wakesForFrames = wakes;
    if (wakes) this.#receiver.poll();
  }

  close(): void {
    this.#port.close();
  }
}

export class PortConsensusLink implements ConsensusLink {
  readonly #sender: ChannelSender<ConsensusMessage>;
  readonly #receiver: ChannelReceiver<EngineMessage, EngineMessage>;

  constructor({ port, outgoing, incoming }: LinkEnd) {
    this.#sender = new ChannelSender(port, outgoing);
    this.#receiver = new ChannelReceiver(port, incoming, readProposal);
  }

  send(message: ConsensusMessage): void {
    switch (message.type) {
      case 'committed': {
        const { entries } = message;
        let framed = 0;
        while (framed < entries.length && this.#frame(entries[framed]!)) framed++;
        if (framed === entries.length) this.#sender.wake();
        else this.#post(entries.slice(framed));
        return;
      }
      case 'forwarded': {
        const records = copyBytes(message.records);
        this.#sender.post({ ...message, records }, [records.buffer]);
        return;
      }
      case 'from-engine': {
        const payload = copyBytes(message.payload);
        this.#sender.post({ ...message, payload }, [payload.buffer]);
        return;
      }
      default:
        this.#sender.post(message);
    }
  }

  /** Returns false if the entry does not fit into the ring. */
  #frame(entry: CommittedEntry): boolean {
    const at = this.#sender.begin(8 * COMMITTED_NUMBERS + entry.bytes.length);
    if (at < 0) return false;
    const { bytes, doubles } = this.#sender.ring;
    const first = at / 8;
    doubles[first] = entry.index;
    doubles[first + 1] = entry.term;
    doubles[first + 2] = entry.timeMs;
    doubles[first + 3] = entry.proposal;
    doubles[first + 4] = entry.takenMs;
    doubles[first + 5] = entry.persistedMs;
    doubles[first + 6] = entry.committedMs;
    if (entry.bytes.length > 0) bytes.set(entry.bytes, at + 8 * COMMITTED_NUMBERS);
    this.#sender.ring.end();
    return true;
  }

  /** Posts copies, in one buffer, since the entries stay in consensus's cache. */
  #post(entries: readonly CommittedEntry[]): void {
    const all = arbitraryBytes(entries.reduce((sum, { bytes }) => sum + bytes.length, 0));
    let at = 0;
    const copies = entries.map((entry) => {
      all.set(entry.bytes, at);
      return { ...entry, bytes: all.subarray(at, (at += entry.bytes.length)) };
    });
    this.#sender.post({ type: 'committed', entries: copies }, [all.buffer]);
  }

  onMessage(handler: (message: EngineMessage) => void): void {
    this.#receiver.start({
      message: handler,
      items: (proposals) => proposals.forEach((proposal) => handler(proposal)),
    });
  }
}

/** Returns the bytes in a buffer of their own; copies only a view of a larger one. */
function whole(bytes: Uint8Array): Uint8Array<ArrayBuffer> {
  return bytes.buffer instanceof ArrayBuffer && bytes.byteLength === bytes.buffer.byteLength
    ? (bytes as Uint8Array<ArrayBuffer>)
    : copyBytes(bytes);
}

function readProposal({ bytes, doubles, start, end }: FrameReader): EngineMessage {
  const entry = copyBytes(bytes, start + 8 * PROPOSAL_NUMBERS, end);
  return { type: 'propose', id: integer(doubles[start / 8]!), term: integer(doubles[start / 8 + 1]!), entry };
}

function readCommitted({ bytes, doubles, start, end }: FrameReader): CommittedEntry {
  const first = start / 8;
  const entryAt = start + 8 * COMMITTED_NUMBERS;
  return {
    index: integer(doubles[first]!),
    term: integer(doubles[first + 1]!),
    timeMs: doubles[first + 2]!,
    proposal: integer(doubles[first + 3]!),
    bytes: entryAt === end ? NO_BYTES : copyBytes(bytes, entryAt, end),
    takenMs: doubles[first + 4]!,
    persistedMs: doubles[first + 5]!,
    committedMs: doubles[first + 6]!,
  };
}

/** Returns the same number in V8's form for small integers if it has one, so that fields which hold it stay unboxed. */
const integer = (value: number): number => (value < 2 ** 30 ? value | 0 : value);
