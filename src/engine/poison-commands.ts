// Commands that the members have refused because they end every process that applies them. Clients may send them again
// when their connection breaks: the same bytes are refused here, before they are logged.
import { describeRecord, recordPayload } from '../base/record-envelope.ts';
import { readUint32 } from '../base/uint.ts';
import type { EngineHost, EngineOptions } from './engine-options.ts';
import { commandsAt, RecordKind, type RecordBuilder } from './machine/record-codec.ts';

export const REFUSED_AGAIN = 'REFUSED this command crashed the nodes that applied it, and is not accepted again';

/** Returns the commands of a record, without the watched keys of an EXEC, whose versions vary. */
function commandsOf(kind: number, payload: Uint8Array): Uint8Array {
  return payload.subarray(commandsAt(kind, payload, 0, payload.length));
}

/** Drops the builder's open record, and answers its client. */
export function refuseAgain(builder: RecordBuilder, host: Pick<EngineHost, 'fail'>): void {
  const session = readUint32(builder.openRecord, 16);
  const sequence = readUint32(builder.openRecord, 20);
  builder.drop();
  host.fail(session, sequence, REFUSED_AGAIN);
}

export class PoisonCommands {
  #records: readonly Uint8Array[] = [];
  #list: readonly { readonly kind: number; readonly commands: Uint8Array }[] = [];

  /** Sets the refused records, envelopes included, and logs those that are new. */
  set(records: readonly Uint8Array[], { logger, machine }: Pick<EngineOptions, 'logger' | 'machine'>): void {
    for (const record of records) {
      if (this.#records.some((known) => Buffer.compare(known, record) === 0)) continue;
      const { command, user, bytes } = describeRecord(record);
      logger.error(
        { command, user: machine.users.nameOf(user), bytes },
        'this command crashed the nodes that applied it, and is refused: please report it',
      );
    }
    this.#records = records;
    this.#list = records.flatMap((record) => {
      const kind = record[4]!;
      return kind === RecordKind.command || kind === RecordKind.exec
        ? [{ kind, commands: commandsOf(kind, recordPayload(record)) }]
        : [];
    });
  }

  get isEmpty(): boolean {
    return this.#list.length === 0;
  }

  /** Returns whether the open record of the builder has the commands of a refused one. */
  has(builder: RecordBuilder): boolean {
    const record = builder.openRecord;
    const kind = record[4]!;
    return this.#list.some((refused) => {
      if (refused.kind !== kind || refused.commands.length > record.length) return false;
      return Buffer.compare(commandsOf(kind, recordPayload(record)), refused.commands) === 0;
    });
  }
}
