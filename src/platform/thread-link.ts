// Link between the two threads over a MessagePort (src/base/interfaces/link.ts). Owns only the port.
//
// postMessage clones the whole buffer behind a view. So every Uint8Array is brought into a buffer of its own, which is
// moved. Entries for the engine stay in consensus's cache: they are copied together, into one buffer per message.
//
// The two messages that every entry needs travel as flat arrays, since cloning an object costs a lookup for each name:
//   propose     [id, term, buffer]
//   committed   [buffer or undefined, then COMMITTED_FIELDS numbers for each entry]
import { receiveMessageOnPort, type MessagePort } from 'node:worker_threads';
import { arbitraryBytes, copyBytes } from '../base/bytes.ts';
import type {
  CommittedEntry,
  ConsensusLink,
  ConsensusMessage,
  EngineLink,
  EngineMessage,
} from '../base/interfaces/link.ts';

type FlatProposal = [id: number, term: number, entry: ArrayBuffer];
type FlatCommitted = [entries: ArrayBuffer | undefined, ...fields: number[]];

const COMMITTED_FIELDS = 8;
const NO_BYTES = new Uint8Array(0);

export class PortEngineLink implements EngineLink {
  readonly #port: MessagePort;
  #handler: ((message: ConsensusMessage) => void) | undefined;

  constructor(port: MessagePort) {
    this.#port = port;
  }

  send(message: EngineMessage): void {
    switch (message.type) {
      case 'propose': {
        const { buffer } = whole(message.entry);
        this.#port.postMessage([message.id, message.term, buffer] satisfies FlatProposal, [buffer]);
        return;
      }
      case 'forward': {
        const records = whole(message.records);
        this.#port.postMessage({ ...message, records }, [records.buffer]);
        return;
      }
      case 'to-engine': {
        const payload = copyBytes(message.payload);
        this.#port.postMessage({ ...message, payload }, [payload.buffer]);
        return;
      }
      case 'chunk': {
        const { answer } = message;
        if ('absent' in answer) return this.#port.postMessage(message);
        const bytes = whole(answer.bytes);
        this.#port.postMessage({ ...message, answer: { ...answer, bytes } }, [bytes.buffer]);
        return;
      }
      default:
        this.#port.postMessage(message);
    }
  }

  onMessage(handler: (message: ConsensusMessage) => void): void {
    this.#handler = handler;
    this.#port.on('message', this.#receive);
  }

  readonly #receive = (message: ConsensusMessage | FlatCommitted): void =>
    this.#handler?.(Array.isArray(message) ? { type: 'committed', entries: unflattened(message) } : message);

  poll(): void {
    for (;;) {
      const received = receiveMessageOnPort(this.#port) as { message: ConsensusMessage | FlatCommitted } | undefined;
      if (received === undefined) return;
      this.#receive(received.message);
    }
  }

  close(): void {
    this.#port.close();
  }
}

export class PortConsensusLink implements ConsensusLink {
  readonly #port: MessagePort;

  constructor(port: MessagePort) {
    this.#port = port;
  }

  send(message: ConsensusMessage): void {
    switch (message.type) {
      case 'committed': {
        const flat = flattened(message.entries);
        this.#port.postMessage(flat, flat[0] && [flat[0]]);
        return;
      }
      case 'forwarded': {
        const records = copyBytes(message.records);
        this.#port.postMessage({ ...message, records }, [records.buffer]);
        return;
      }
      case 'from-engine': {
        const payload = copyBytes(message.payload);
        this.#port.postMessage({ ...message, payload }, [payload.buffer]);
        return;
      }
      default:
        this.#port.postMessage(message);
    }
  }

  onMessage(handler: (message: EngineMessage) => void): void {
    this.#port.on('message', (message: EngineMessage | FlatProposal) =>
      handler(
        Array.isArray(message)
          ? { type: 'propose', id: message[0], term: message[1], entry: new Uint8Array(message[2]) }
          : message,
      ),
    );
  }
}

/** Returns the bytes in a buffer of their own; copies only a view of a larger one. */
function whole(bytes: Uint8Array): Uint8Array<ArrayBuffer> {
  return bytes.buffer instanceof ArrayBuffer && bytes.byteLength === bytes.buffer.byteLength
    ? (bytes as Uint8Array<ArrayBuffer>)
    : copyBytes(bytes);
}

function flattened(entries: readonly CommittedEntry[]): FlatCommitted {
  let total = 0;
  for (const entry of entries) total += entry.bytes.length;
  const all = total === 0 ? undefined : arbitraryBytes(total);
  const flat: FlatCommitted = [all?.buffer];
  let at = 0;
  for (const { index, term, timeMs, proposal, takenMs, persistedMs, committedMs, bytes } of entries) {
    flat.push(index, term, timeMs, proposal, takenMs, persistedMs, committedMs, bytes.length);
    all?.set(bytes, at);
    at += bytes.length;
  }
  return flat;
}

function unflattened(flat: FlatCommitted): CommittedEntry[] {
  const buffer = flat[0];
  const fields = flat as number[];
  const entries: CommittedEntry[] = [];
  for (let i = 1, at = 0; i < flat.length; i += COMMITTED_FIELDS) {
    const length = fields[i + 7]!;
    entries.push({
      index: fields[i]!,
      term: fields[i + 1]!,
      timeMs: fields[i + 2]!,
      proposal: fields[i + 3]!,
      takenMs: fields[i + 4]!,
      persistedMs: fields[i + 5]!,
      committedMs: fields[i + 6]!,
      bytes: length === 0 ? NO_BYTES : new Uint8Array(buffer!, at, length),
    });
    at += length;
  }
  return entries;
}
