// Reads from audit logs which client a record came from. A record names its connection only by the boot of its node and
// a number; the audit log's `writer` lines add name and address.
import fs from 'node:fs';
import readline from 'node:readline';
import { pipeline } from 'node:stream';
import { createGunzip } from 'node:zlib';
import { isCount, isRecord } from '../base/checks.ts';
import { errorText, OperationalError } from '../base/errors.ts';
import type { WaitingSession } from '../engine/machine/waiters.ts';

export interface Writer {
  readonly name: string;
  readonly address: string;
  /**
   * First record under this name, modulo 2^32 as in records. A connection that was renamed and has sent more writes
   * than that may be reported under another of its names, but with the right address.
   */
  readonly sequence: number;
}

export class AuditedWriters {
  /** Names of each connection, by boot and number. */
  readonly #boots = new Map<number, Map<number, Writer[]>>();

  async read(file: string): Promise<void> {
    try {
      const bytes = fs.createReadStream(file);
      // The pipeline passes its errors on to the last stream, which the loop reads.
      const input = file.endsWith('.gz') ? pipeline(bytes, createGunzip(), () => undefined) : bytes;
      for await (const line of readline.createInterface({ input })) if (line.includes('"writer"')) this.#add(line);
    } catch (thrown) {
      throw new OperationalError('CONFIG', `the audit log ${file} cannot be read: ${errorText(thrown)}`, {
        cause: thrown,
      });
    }
  }

  /** Reads a node's own audit log, which nobody asked for: a failure is only a warning. '': it has none. */
  async readIfPossible(file: string, warn: (text: string) => void): Promise<void> {
    if (file !== '') await this.read(file).catch((thrown: unknown) => warn(`warning: ${errorText(thrown)}`));
  }

  find({ boot, session, sequence }: Omit<WaitingSession, 'node'>): Writer | undefined {
    let found: Writer | undefined;
    for (const writer of this.#boots.get(boot)?.get(session) ?? [])
      if (writer.sequence <= sequence && writer.sequence >= (found?.sequence ?? 0)) found = writer;
    // A connection that wrote before the audit log was on had the same address, but perhaps another name.
    const any = this.#boots.get(boot)?.get(session)?.[0];
    return found ?? (any && { ...any, name: '' });
  }

  #add(line: string): void {
    let event: unknown;
    try {
      event = JSON.parse(line);
    } catch {
      // A full disk or a crash leaves a line that is cut short.
      return;
    }
    if (!isRecord(event) || event['event'] !== 'writer') return;
    const { address, boot, client, name, sequence } = event;
    if (typeof address !== 'string' || typeof name !== 'string') return;
    if (!isCount(boot) || !isCount(client) || !isCount(sequence)) return;
    const connections = this.#boots.get(boot) ?? new Map<number, Writer[]>();
    this.#boots.set(boot, connections);
    // Records keep the low 32 bits of both numbers.
    const writers = connections.get(client >>> 0) ?? [];
    connections.set(client >>> 0, writers);
    writers.push({ name, address, sequence: sequence >>> 0 });
  }
}
