// Link between the two threads over a MessagePort (src/base/interfaces/link.ts). Owns only the port.
//
// postMessage clones the whole buffer behind a view. So every Uint8Array is brought into a buffer of its own, which is
// moved. Entries for the engine stay in consensus's cache: they are copied together, into one buffer per message.
import { receiveMessageOnPort, type MessagePort } from 'node:worker_threads';
import { arbitraryBytes, copyBytes } from '../base/bytes.ts';
import type {
  CommittedEntry,
  ConsensusLink,
  ConsensusMessage,
  EngineLink,
  EngineMessage,
} from '../base/interfaces/link.ts';

export class PortEngineLink implements EngineLink {
  readonly #port: MessagePort;
  #handler: ((message: ConsensusMessage) => void) | undefined;

  constructor(port: MessagePort) {
    this.#port = port;
  }

  send(message: EngineMessage): void {
    switch (message.type) {
      case 'propose': {
        const entry = whole(message.entry);
        this.#port.postMessage({ ...message, entry }, [entry.buffer]);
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
      case 'piece': {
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
    this.#port.on('message', handler);
  }

  poll(): void {
    for (;;) {
      const received = receiveMessageOnPort(this.#port) as { message: ConsensusMessage } | undefined;
      if (received === undefined) return;
      this.#handler?.(received.message);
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
        const { entries, buffer } = packed(message.entries);
        if (buffer === undefined) this.#port.postMessage(message);
        else this.#port.postMessage({ type: 'committed', entries }, [buffer]);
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
    this.#port.on('message', handler);
  }
}

/** Returns the bytes in a buffer of their own; copies only a view of a larger one. */
function whole(bytes: Uint8Array): Uint8Array<ArrayBuffer> {
  return bytes.buffer instanceof ArrayBuffer && bytes.byteLength === bytes.buffer.byteLength
    ? (bytes as Uint8Array<ArrayBuffer>)
    : copyBytes(bytes);
}

function packed(entries: readonly CommittedEntry[]): {
  entries: readonly CommittedEntry[];
  buffer: ArrayBuffer | undefined;
} {
  let total = 0;
  for (const entry of entries) total += entry.bytes.length;
  if (total === 0) return { entries, buffer: undefined };
  const all = arbitraryBytes(total);
  let at = 0;
  const moved = entries.map((entry) => {
    if (entry.bytes.length === 0) return entry;
    all.set(entry.bytes, at);
    const bytes = all.subarray(at, at + entry.bytes.length);
    at += entry.bytes.length;
    return { ...entry, bytes };
  });
  return { entries: moved, buffer: all.buffer };
}
