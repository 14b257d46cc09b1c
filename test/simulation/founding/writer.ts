// Stands in for the engine of a member with data: proposes numbers, and tells the ledger what is committed. Founding
// and membership never depend on what the entries mean.
import { decodeConfiguration } from '../../../src/base/configuration.ts';
import { ENTRY_HEADER_BYTES, EntryKind, entryKind, makeEntry } from '../../../src/base/entry.ts';
import type {
  CommittedEntry,
  ConsensusLink,
  ConsensusMessage,
  EngineMessage,
} from '../../../src/base/interfaces/link.ts';
import { readUint32, writeUint32 } from '../../../src/base/uint.ts';
import type { SimThread } from '../clock.ts';
import type { Ledger } from './ledger.ts';

export class Writer implements ConsensusLink {
  readonly #clusterId: string;
  readonly #thread: SimThread;
  readonly #ledger: Ledger;
  readonly #stopped: () => void;
  #toConsensus: (message: EngineMessage) => void = () => undefined;
  #term = 0;
  leads = false;

  constructor(clusterId: string, thread: SimThread, ledger: Ledger, stopped: () => void) {
    this.#clusterId = clusterId;
    this.#thread = thread;
    this.#ledger = ledger;
    this.#stopped = stopped;
  }

  onMessage(handler: (message: EngineMessage) => void): void {
    this.#toConsensus = handler;
    this.deliver({ type: 'readiness', isReady: true });
  }

  deliver(message: EngineMessage): void {
    this.#thread.post(0, () => this.#toConsensus(message));
  }

  write(number: number): void {
    const bytes = new Uint8Array(4);
    writeUint32(bytes, 0, number);
    this.deliver({
      type: 'propose',
      id: number,
      term: this.#term,
      entry: makeEntry(EntryKind.commands, 1, 1, 0, bytes),
    });
  }

  send(message: ConsensusMessage): void {
    if (message.type === 'state') [this.leads, this.#term] = [message.role === 'leader', message.term];
    else if (message.type === 'stopped') this.#stopped();
    else if (message.type === 'committed') for (const entry of message.entries) this.#apply(entry);
  }

  #apply({ index, term, proposal, bytes }: CommittedEntry): void {
    const kind = proposal === 0 ? entryKind(bytes) : EntryKind.commands;
    const write = kind === EntryKind.commands ? proposal || readUint32(bytes, ENTRY_HEADER_BYTES) : 0;
    this.#ledger.committed(this.#clusterId, index, term, write, decodeConfiguration(kind, bytes));
    if (proposal !== 0) this.#ledger.acknowledged(this.#clusterId, write);
  }
}
