// Owns the StandbyState of a machine, makes its changes, and says which commands a cluster refuses in it. Methods that
// change the state return an error text if they do not.
import { isRecord } from '../../../base/checks.ts';
import { isSamePlace, type LogPlace } from '../../../base/log-place.ts';
import { printable } from '../../../base/quoted.ts';
import type { CommandDeclaration } from '../../../commands/declaration.ts';
import type { JudgedCommand } from '../../../commands/rules.ts';
import { hasBegunToSendAll } from '../../../old/bodies/old-primaries.ts';
import type { Old } from '../../../old/old.ts';
import {
  ALONE,
  type CutOver,
  type Standby,
  STANDBYS_MAX,
  type StandbyState,
  type Handover,
  type LastWhole,
  nameOf,
  type OtherCluster,
  type PageHead,
  type Position,
  type Role,
  type Takeover,
} from './state.ts';

/** Change that a standby's leader logs, as the guard of a step. */
export type StandbyStep =
  /** The commands delete all data, and begin a copy. A shard takes its primary's slots with it. */
  | { readonly kind: 'copy'; readonly slots?: string | undefined }
  /** A copy begins beside the data. A page ends that: with STEP INSTALL the copy replaces them, else it is dropped. */
  | { readonly kind: 'stage' }
  /** The commands add to that copy. */
  | { readonly kind: 'staged'; readonly epoch: number }
  | { readonly kind: 'page'; readonly head: PageHead }
  /** The primary has taken over at this cluster's position, which is `position` in its own log. Drops a staged copy. */
  | { readonly kind: 'continue'; readonly position: Position; readonly epoch: number; readonly asOfMs: number }
  /** The primary has other addresses, or a successor. */
  | { readonly kind: 'primary'; readonly primary: OtherCluster }
  | { readonly kind: 'takeover'; readonly handover: Handover };

interface Log {
  readonly timeMs: number;
  readonly old: Old;
  /** Place behind the record that is being applied. */
  readonly place: LogPlace;
}

const PROBLEM_LENGTH_MAX = 1024;
const STALE = 'ERR this step was made for an earlier state';
const RIVAL = 'ERR this cluster was promoted too, and goes on taking writes: make one of the two follow the other';
const COPYING = 'LOADING this cluster is loading a copy of its primary';

/**
 * Returns whether the command changes data, or users that this cluster gets from its primary. Scripts are judged call by
 * call.
 */
const writes = ({ essential, flags, forLog }: JudgedCommand, { kind }: Role): boolean =>
  essential !== true && (flags.includes('write') || (forLog !== undefined && kind !== 'primary'));

const readsKeys = ({ flags, name }: CommandDeclaration): boolean =>
  flags.includes('readonly') || name === 'sync' || name === 'psync';

const cutOverRefusal = ({ target }: CutOver): string =>
  `READONLY You can't write against a read only replica: the data of this cluster were cut over to ${target}, which would never get this write. HOLDFAST WRITABLE lets this cluster take writes again`;

function writeRefusalOf({ cutOver, role }: StandbyState): string | undefined {
  if (role.kind === 'primary') return cutOver && cutOverRefusal(cutOver);
  const why = role.kind === 'fenced' ? 'was replaced by' : 'follows';
  return `READONLY You can't write against a read only replica: this cluster ${why} the primary at ${nameOf(role.primary)}`;
}

const restoreText = (lastWhole: LastWhole | undefined): string =>
  lastWhole === undefined
    ? 'restore a backup'
    : `restore its backup with --at ${lastWhole.index}, which has the primary's state of Unix time ${Math.floor(lastWhole.asOfMs / 1000)}`;

const newStandby = (primary: OtherCluster): Standby => ({
  kind: 'follower',
  primary,
  isPartial: false,
  asOfMs: 0,
  behindEntries: 0,
  heardMs: 0,
  copies: 0,
  promoteUntilMs: 0,
});

export class ClusterRole {
  readonly #log: Log;
  /** Replaced as a whole by each change. */
  state: StandbyState = ALONE;
  /** Error for writes; undefined exactly in a primary that was not cut over. */
  writeRefusal: string | undefined;
  /** Role before the guard of the step that is being applied. */
  #beforeStep: Role = ALONE.role;
  /** Called inside apply after each change. It must not influence the state. */
  onChange: (() => void) | undefined;

  constructor(log: Log) {
    this.#log = log;
  }

  restore(state: StandbyState | undefined): void {
    this.state = state ?? ALONE;
    this.writeRefusal = writeRefusalOf(this.state);
    this.onChange?.();
  }

  /** True once the cluster has had to do with another. */
  get isUsed(): boolean {
    return this.state !== ALONE;
  }

  /** For snapshots and the digest. Names are sorted, since their order depends on whether the state was loaded. */
  get record(): StandbyState | undefined {
    const sorted = (_name: string, value: unknown): unknown =>
      isRecord(value) ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1))) : value;
    return this.isUsed ? (JSON.parse(JSON.stringify(this.state, sorted)) as StandbyState) : undefined;
  }

  /** For the digest. */
  get text(): string {
    return this.isUsed ? `following=${JSON.stringify(this.record)};` : '';
  }

  /** True while the keys must not be served. */
  get isCopying(): boolean {
    const { role } = this.state;
    return role.kind === 'follower' && role.position === undefined;
  }

  get isPaired(): boolean {
    const { role } = this.state;
    return role.kind !== 'primary' || role.followers.some(({ isShard }) => isShard === true);
  }

  /** Returns the error for a client's command. */
  refusalOf(command: JudgedCommand): string | undefined {
    if (this.writeRefusal === undefined) return undefined;
    if (writes(command, this.state.role)) return this.writeRefusal;
    return this.isCopying && readsKeys(command) ? COPYING : undefined;
  }

  #change(change: Partial<StandbyState>): undefined {
    this.restore({ ...this.state, ...change });
  }

  /** Makes a change after which no earlier step counts. */
  #advance(change: Partial<StandbyState>): undefined {
    this.#change({ problem: undefined, ...change, steps: this.state.steps + 1 });
  }

  // --- Operators

  becomeStandby(primary: OtherCluster, hasKeys: boolean, mayDelete: boolean): string | undefined {
    const { role, fencing } = this.state;
    if (role.kind === 'follower' && mayDelete && role.primary.id === primary.id)
      return this.#advance({ role: { ...this.#needingCopy(role), primary, promoteUntilMs: 0 } });
    // A standby keeps its position: another primary may have taken over exactly there.
    if (role.kind === 'follower' && (mayDelete || role.primary.id === primary.id))
      return this.#advance({ role: { ...role, primary, promoteUntilMs: 0 } });
    if (!mayDelete && role.kind === 'yielded' && role.primary.id === primary.id)
      return this.#advance({ role: { ...role, primary } });
    if (hasKeys && !mayDelete)
      return 'ERR this cluster has keys, which following would delete: add FLUSH (--flush) to allow that';
    return this.#advance({
      role: newStandby(primary),
      handover: undefined,
      // The data that have moved are deleted.
      cutOver: undefined,
      fencing: fencing?.cluster.id === primary.id ? undefined : fencing,
      // The former primary may be gone for good, and its problem would cancel this standby's copies.
      leaving: undefined,
    });
  }

  /** Has the leader ask the primary to yield, within this time. */
  wishPromotion(timeoutMs: number): string | undefined {
    const { role } = this.state;
    if (role.kind === 'primary') return undefined;
    if (role.kind !== 'follower')
      return `ERR this cluster does not follow ${nameOf(role.primary)}, so it can take over only with FORCE (--force)`;
    return this.#change({ role: { ...role, promoteUntilMs: this.#log.timeMs + timeoutMs } });
  }

  promote(kind: 'forced' | 'detached', mayBeIncomplete: boolean): string | undefined {
    const { role } = this.state;
    if (role.kind === 'primary') return undefined;
    if (role.kind === 'follower' && role.isPartial && !mayBeIncomplete)
      return `ERR this cluster has only a part of its copy: ${restoreText(role.lastWhole)}, or add INCOMPLETE (--incomplete) to serve that part`;
    // A successor that has taken over meanwhile has the next epoch, and must give way.
    const epoch = this.state.epoch + (role.kind === 'yielded' ? 2 : 1);
    const sinceMs = role.kind === 'follower' ? role.asOfMs : 0;
    // A cluster that never had a copy is no successor.
    const fences = kind === 'forced' && (role.kind !== 'follower' || role.position !== undefined || role.isPartial);
    return this.#advance({
      role: {
        kind: 'primary',
        followers: [],
        takeover: this.#takeover(fences ? kind : 'detached', role.primary, sinceMs),
      },
      epoch,
      handover: undefined,
      fencing: fences ? { cluster: role.primary, epoch } : this.state.fencing,
      leaving: !fences && role.primary.isShard === true ? role.primary : this.state.leaving,
    });
  }

  #takeover(kind: Takeover['kind'], of: OtherCluster, sinceMs: number): Takeover {
    return { kind, of, place: this.#log.place, atMs: this.#log.timeMs, sinceMs };
  }

  forget(id: string): string | undefined {
    const { role, fencing, leaving } = this.state;
    if (leaving?.id === id) return this.#change({ leaving: undefined, problem: undefined });
    const isStandby = role.kind === 'primary' && role.followers.some((each) => each.id === id);
    if (!isStandby && fencing?.cluster.id !== id) return 'ERR no follower and no replaced primary has this id';
    if (isStandby) this.#change({ role: { ...role, followers: role.followers.filter((each) => each.id !== id) } });
    return fencing?.cluster.id === id ? this.#change({ fencing: undefined, problem: undefined }) : undefined;
  }

  setCutOver(cutOver: CutOver | undefined): void {
    if (cutOver !== this.state.cutOver) this.#change({ cutOver });
  }

  // --- Other clusters

  join(standby: OtherCluster): string | undefined {
    const { role } = this.state;
    if (role.kind !== 'primary') return undefined;
    const others = role.followers.filter(({ id }) => id !== standby.id);
    if (others.length >= STANDBYS_MAX)
      return `ERR a primary may have ${STANDBYS_MAX} followers: HOLDFAST LINK FORGET removes one that is gone`;
    const followers = [...others, { ...standby, heardMs: this.#log.timeMs, hasReported: true }];
    return this.#change({ role: { ...role, followers } });
  }

  /** Stops the writes for a standby that has this cluster's epoch. */
  yieldTo(successor: OtherCluster, epoch: number, askedMs: number): string | undefined {
    const { role } = this.state;
    if (role.kind === 'yielded' && role.primary.id === successor.id) return undefined;
    // The standby of a cluster that was cut over would take writes that the target never gets.
    if (role.kind !== 'primary' || this.state.cutOver !== undefined) return this.writeRefusal;
    if (epoch !== this.state.epoch) return `ERR this primary has epoch ${this.state.epoch}, not ${epoch}`;
    const handover = { to: successor, place: this.#log.place, askedMs };
    // A replaced primary that has this epoch has given way, even if its answer was lost. It would take a later fence for
    // a rival's.
    const isFenced = this.state.fencing?.cluster.id === successor.id && !this.#log.old.switchoverKeepsFencing;
    const rest = isFenced ? { fencing: undefined } : {};
    return this.#advance({ role: { kind: 'yielded', primary: successor }, handover, ...rest });
  }

  /** Gives way to a cluster that was promoted by force. */
  fence(primary: OtherCluster, epoch: number): string | undefined {
    const { role, epoch: own, fencing } = this.state;
    if (epoch <= own) return role.kind === 'primary' ? RIVAL : undefined;
    if (role.kind !== 'follower') {
      const rest = fencing?.cluster.id === primary.id ? undefined : fencing;
      return this.#advance({ role: { kind: 'fenced', primary }, epoch, handover: undefined, fencing: rest });
    }
    // A takeover from that cluster may be on its way to the log, and must not count.
    return role.primary.id === primary.id ? this.#advance({ epoch }) : undefined;
  }

  // --- This cluster's leader

  /** Makes a step's change, if no other came after the `steps` that it was made for. */
  step(steps: number, step: StandbyStep): string | undefined {
    const { role } = this.state;
    if (steps !== this.state.steps || role.kind === 'primary' || role.kind === 'fenced') return STALE;
    this.#beforeStep = role;
    const heardMs = this.#log.timeMs;
    if (step.kind === 'primary') {
      const [before, now] = [role.primary, step.primary];
      const sendsMore = before.id === now.id && hasBegunToSendAll(before.machineVersion, now.machineVersion);
      const next = role.kind === 'follower' && sendsMore ? this.#needingCopy(role) : role;
      return this.#advance({ role: { ...next, primary: step.primary } });
    }
    if (step.kind === 'continue') {
      const standby = role.kind === 'follower' ? role : newStandby(role.primary);
      return this.#advance({
        role: { ...standby, isStaging: undefined, position: step.position, asOfMs: step.asOfMs, heardMs },
        epoch: step.epoch,
      });
    }
    if (role.kind !== 'follower') return STALE;
    switch (step.kind) {
      case 'copy':
        return this.#advance({
          role: { ...this.#partial(role), heardMs, copies: role.copies + 1 },
          handover: undefined,
        });
      case 'stage':
        return this.#advance({
          role: { ...role, isStaging: true, heardMs, copies: role.copies + 1 },
          handover: undefined,
        });
      case 'staged':
        return role.isStaging === true ? this.#advance({ role: { ...role, heardMs }, epoch: step.epoch }) : STALE;
      case 'page': {
        const { position, epoch, asOfMs, behindEntries, awaitedPops } = step.head;
        const needsCopy = role.isStaging === true ? undefined : role.needsCopy;
        const next =
          position === undefined
            ? this.#partial(role)
            : { ...role, position, isPartial: false, isStaging: undefined, needsCopy, lastWhole: undefined };
        return this.#advance({ role: { ...next, asOfMs, behindEntries, awaitedPops, heardMs }, epoch });
      }
      case 'takeover':
        return this.#takeOver(role, step.handover);
    }
  }

  /** Returns the role of a standby whose data the present step leaves in a state that the primary never had. */
  #partial(role: Standby): Standby {
    const before = this.#beforeStep.kind === 'follower' ? this.#beforeStep : role;
    const wasWhole = before.position !== undefined && !this.#log.old.standbyForgetsLastWhole;
    const lastWhole = wasWhole ? { index: this.#log.place.index - 1, asOfMs: before.asOfMs } : before.lastWhole;
    return {
      ...role,
      position: undefined,
      isPartial: true,
      isStaging: undefined,
      needsCopy: undefined,
      lastWhole,
      asOfMs: 0,
    };
  }

  /** Returns the role with a new copy due. Without a position it gets one anyway. */
  #needingCopy(role: Standby): Standby {
    return role.position === undefined || this.#log.old.standbyOwesNoCopy ? role : { ...role, needsCopy: true };
  }

  #takeOver({ position, primary }: Standby, { askedMs, place }: Handover): string | undefined {
    if (position?.cluster !== primary.id || !isSamePlace(position, place)) return STALE;
    const takeover = { ...this.#takeover('planned', primary, askedMs), from: position };
    const followers = [{ ...primary, heardMs: takeover.atMs, hasReported: false }];
    return this.#advance({
      role: { kind: 'primary', followers, takeover },
      epoch: this.state.epoch + 1,
      handover: undefined,
    });
  }

  /** Gives up the position after a step that was applied in part, or only the copy that was being staged. */
  readonly stepFailed = (text: string): void => {
    const { role } = this.state;
    if (role.kind !== 'follower') return;
    if (role.isStaging !== true) this.#advance({ role: this.#partial(role) });
    this.noteProblem(`a command of the primary failed here, so a new copy is needed: ${text}`);
  };

  noteProblem(text: string): void {
    const { role, fencing, leaving } = this.state;
    // A copy does not outlive its connection.
    if (role.kind === 'follower' && role.isStaging === true) this.#advance({ role: { ...role, isStaging: undefined } });
    if (role.kind === 'follower' || role.kind === 'yielded' || (fencing ?? leaving) !== undefined)
      this.#change({ problem: problemText(text) });
  }
}

/** Returns the text as one printable line of bounded length. */
export const problemText = (text: string): string => printable(text, PROBLEM_LENGTH_MAX);
