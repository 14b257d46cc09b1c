// Makes snapshots with a machine that applies the archive. That proves the archive, and costs no node anything, but
// needs memory for all data.
//
// What must hold: the machine loaded for the check replaces the one that wrote, so two are never in memory.
import { must } from '../../base/assert.ts';
import type { ConfigurationAt } from '../../base/configuration.ts';
import { Machine } from '../../engine/machine/machine.ts';
import {
  contentOf,
  loadMachine,
  type MachineMaking,
  type SnapshotContent,
  type SnapshotFacts,
  type SnapshotSource,
} from '../archive/stored-snapshot.ts';
import { dataOf, keysOf } from '../format/machine-facts.ts';
import { applyEntry, type LogPlace, ReplayReport, upkeep } from '../restore/replay.ts';
import { notCovered, type OnBytes, type SnapshotMaker, type Verdict } from './snapshot-maker.ts';
import type { SnapshotterOptions } from './snapshotter-options.ts';

export class ReplayMaker implements SnapshotMaker {
  readonly #making: MachineMaking & { readonly report: ReplayReport };
  readonly #where: string;
  /** Undefined while a written snapshot is loaded again. */
  #machine: Machine | undefined;
  #afterIndex = 0;
  readonly startsWithData = true;

  constructor({ definition, logger, store }: SnapshotterOptions) {
    this.#making = { definition, report: new ReplayReport(logger) };
    this.#where = store.location;
    this.#machine = new Machine(definition, this.#making.report, () => 0);
  }

  get place(): LogPlace {
    const { appliedIndex: index, appliedTerm: term, timeMs } = must(this.#machine);
    return { index, term, timeMs };
  }

  get configuration(): ConfigurationAt | undefined {
    return must(this.#machine).configuration;
  }

  get publishedIndex(): number {
    return must(this.#machine).publishing.index;
  }

  get isBootstrapped(): boolean {
    return must(this.#machine).bootstrapped;
  }

  data(): string {
    return dataOf(must(this.#machine));
  }

  async start(source: SnapshotSource, facts: SnapshotFacts, onBytes: OnBytes): Promise<void> {
    this.#machine = await loadMachine(source, facts, this.#making, onBytes);
    this.#afterIndex = facts.index;
  }

  take(entry: Uint8Array): void {
    applyEntry(must(this.#machine), entry, this.#where);
    this.#making.report.check();
  }

  upkeep(): boolean {
    return upkeep(must(this.#machine));
  }

  prepare(_attempt: string, afterIndex: number): Promise<number> {
    return Promise.resolve(afterIndex);
  }

  /** The next checkpoint record holds the digest of the state at this one. */
  get isReady(): boolean {
    const machine = must(this.#machine);
    return machine.appliedIndex > this.#afterIndex && machine.isAtCheckpoint;
  }

  open(createdMs: number): Promise<SnapshotContent> {
    return Promise.resolve(contentOf(must(this.#machine), createdMs));
  }

  async verify(source: SnapshotSource, facts: SnapshotFacts, onBytes: OnBytes): Promise<number> {
    this.close();
    await this.start(source, facts, onBytes);
    return keysOf(must(this.#machine));
  }

  verdict({ index }: SnapshotFacts): Verdict | undefined {
    const { confirmedIndex, lastCheckpointIndex: checkpointIndex } = must(this.#machine);
    if (checkpointIndex <= index) return undefined;
    return confirmedIndex === index ? { kind: 'confirmed', checkpointIndex } : notCovered(checkpointIndex, index);
  }

  close(): void {
    this.#machine?.abandon();
    this.#machine = undefined;
  }
}
