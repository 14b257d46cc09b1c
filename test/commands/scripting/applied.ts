// The result of applying a log entry, for comparing machines.
import { entryTimeMs } from '../../../src/base/entry.ts';
import { digestText, type Machine } from '../../../src/engine/machine/machine.ts';
import { sinkInto } from '../../snapshots/twins.ts';

export interface Applied {
  readonly replies: readonly string[];
  readonly digest: string;
}

export function applyTo(machine: Machine, entry: Uint8Array): Applied {
  const replies: string[] = [];
  machine.apply(entry, machine.appliedIndex + 1, 1, entryTimeMs(entry), sinkInto(replies));
  return { replies, digest: digestText(machine.digest()) };
}
