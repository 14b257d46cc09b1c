// The standby's part of the machine: keeps the cluster's role in snapshots and the digest, and has apply obey it.
import { OperationalError } from '../../../base/errors.ts';
import { Key } from '../../../base/registry.ts';
import { Errors } from '../../../commands/errors.ts';
import { type MachinePart, type PartSource, type SavedParts, sidecarError } from '../../../commands/machine-part.ts';
import type { JudgedCommand } from '../../../commands/rules.ts';
import type { ApplyRules, MachineHost, RecordRole } from '../../../engine/machine/definition.ts';
import type { WaitingSink } from '../../../engine/machine/waiters.ts';
import { oldAt } from '../../../old/old.ts';
import { onceOf } from '../../once/machine/records.ts';
import { ClusterRole } from './cluster-role.ts';
import { idsHorizonMs } from './ids.ts';
import { isStandbyState } from './state.ts';

class RolePart implements MachinePart, RecordRole {
  readonly #machine: MachineHost;
  readonly clusterRole: ClusterRole;

  constructor(machine: MachineHost) {
    this.#machine = machine;
    this.clusterRole = new ClusterRole(machine);
  }

  // --- RecordRole

  get writeRefusal(): string | undefined {
    return this.clusterRole.writeRefusal;
  }

  get settingsRefusal(): string | undefined {
    return this.isPrimary ? undefined : this.writeRefusal;
  }

  get isPaired(): boolean {
    return this.clusterRole.isPaired;
  }

  get isPrimary(): boolean {
    return this.clusterRole.state.role.kind === 'primary';
  }

  get isFenced(): boolean {
    return this.clusterRole.state.role.kind === 'fenced';
  }

  get isCopying(): boolean {
    return this.clusterRole.isCopying;
  }

  refusalOf(command: JudgedCommand): string | undefined {
    return this.clusterRole.refusalOf(command);
  }

  get transfer(): string {
    const { role } = this.clusterRole.state;
    if (role.kind !== 'follower') return '';
    return role.position === undefined || role.isStaging === true
      ? `copy ${role.copies}`
      : `changes ${role.primary.id}`;
  }

  changed(sink: WaitingSink): void {
    const { old, timeMs, waiters } = this.#machine;
    const { ids } = onceOf(this.#machine);
    // A blocked client would take what a step adds.
    if (this.writeRefusal !== undefined) waiters.endAll(sink, Errors.waitDemoted);
    else if (old.standbyGetsNoIds) ids.refuseBefore(timeMs + 1);
    else ids.refuseLacked();
  }

  // --- MachinePart

  get digestText(): string {
    return this.clusterRole.text;
  }

  save(): SavedParts {
    return { fields: { following: this.clusterRole.record } };
  }

  load({ fields }: PartSource): void {
    const saved = fields['following'];
    if (saved !== undefined && !isStandbyState(saved)) throw sidecarError('its role towards other clusters is damaged');
    this.clusterRole.restore(saved);
  }

  beforeEntry(entryVersion: number): void {
    if (this.#machine.old.standbyGetsNoIds && !oldAt(entryVersion).standbyGetsNoIds) this.#noteUnsentIds();
  }

  /** Makes the new cluster a primary without standbys. A cut-over stays, since a restore may happen by itself. */
  beginCluster(): void {
    const { cutOver, role } = this.clusterRole.state;
    if (role.kind === 'follower' && role.isPartial)
      throw new OperationalError(
        'CONFIG',
        `at that moment the cluster had only a part of a copy of its primary: choose ${
          role.lastWhole === undefined ? 'an earlier or a later one' : `--at ${role.lastWhole.index}, or a later one`
        }`,
      );
    if (role.kind === 'follower') this.#noteUnsentIds();
    onceOf(this.#machine).ids.refuseLacked();
    this.clusterRole.restore(undefined);
    this.clusterRole.setCutOver(cutOver);
  }

  get dependentKind(): string | undefined {
    const { kind } = this.clusterRole.state.role;
    return kind === 'primary' ? undefined : kind === 'follower' ? 'a standby' : 'a primary that was replaced';
  }

  /** Notes that a standby got no ids of HOLDFAST ONCE under its machine version. Runs when it leaves that version. */
  #noteUnsentIds(): void {
    const { old, settings, timeMs } = this.#machine;
    const { role } = this.clusterRole.state;
    // The successor of a cluster that has yielded may have taken writes since.
    if (old.standbyGetsNoIds && (role.kind === 'follower' || role.kind === 'yielded'))
      onceOf(this.#machine).ids.mayLackBefore(idsHorizonMs({ role, logTimeMs: timeMs, settings }));
  }
}

const ROLE = new Key<RolePart>('the role towards other clusters');

export const clusterRoleOf = ({ parts }: Pick<MachineHost, 'parts'>): ClusterRole => parts.get(ROLE).clusterRole;

export function installRole(machine: MachineHost): Partial<ApplyRules> {
  return { role: machine.parts.add(ROLE, new RolePart(machine)) };
}
