// CLIENT PAUSE for all members: machine state. Gates stall what it concerns (src/server/sessions/client-pause.ts), and
// apply holds back the records that were on their way (src/engine/machine/held-records.ts).
//
// What must hold:
// - A pause begins and ends only inside a record. Blocked clients get no element meanwhile, so that record serves them.
// - A later pause only makes the present one longer or stricter, as in Redis.
// - No other cluster gets it: it has no effect to propagate, and a restore drops it.
import { isCount, isRecord } from '../../base/checks.ts';
import { Key } from '../../base/registry.ts';
import type { Args } from '../../resp/args.ts';
import type { CommandDeclaration } from '../declaration.ts';
import { type MachinePart, type PartSource, type SavedParts, sidecarError } from '../machine-part.ts';

export type PauseMode = 'write' | 'all';

export interface Pause {
  readonly mode: PauseMode;
  readonly untilMs: number;
  /** Id of the cut-over that relies on this pause, or ''. It ends with the pause, so it proves that there was no gap. */
  readonly cutOver: string;
  /** Deadline of CLIENT PAUSE alone, or 0; set only during a cut-over, whose end must not shorten that pause. */
  readonly clientsUntilMs?: number;
}

/** Returns the pause that results from a new one beside the present one. */
export const joined = (present: Pause | undefined, added: Pause): Pause => ({
  mode: present?.mode === 'all' ? 'all' : added.mode,
  untilMs: Math.max(present?.untilMs ?? 0, added.untilMs),
  cutOver: added.cutOver || (present?.cutOver ?? ''),
});

const clientsUntilMsOf = (pause: Pause | undefined): number =>
  (pause?.cutOver === '' ? pause.untilMs : pause?.clientsUntilMs) ?? 0;

type KnownCode = Parameters<NonNullable<CommandDeclaration['writesWhen']>>[1];

/**
 * Returns whether a pause of writes concerns the command. As in Redis, that is whatever may change data or is sent to
 * replicas: also PFCOUNT, PUBLISH, and scripts that are not declared read-only.
 */
export function isPausedWrite(spec: CommandDeclaration, args: Args, scripting: KnownCode): boolean {
  const { essential, flags, writesWhen } = spec;
  if (writesWhen !== undefined) return writesWhen(args, scripting);
  return essential !== true && (flags.includes('write') || flags.includes('may_replicate'));
}

type Process = readonly [node: number, boot: number];

const isPause = (value: unknown): value is Pause =>
  isRecord(value) &&
  (value['mode'] === 'write' || value['mode'] === 'all') &&
  isCount(value['untilMs']) &&
  typeof value['cutOver'] === 'string' &&
  isCount(value['clientsUntilMs'] ?? 0);

const areProcesses = (value: unknown): value is Process[] =>
  Array.isArray(value) && value.every((one) => Array.isArray(one) && one.length === 2 && one.every(isCount));

export class ClusterPause implements MachinePart {
  readonly #log: { readonly timeMs: number };
  readonly #ended: () => void;
  /** Replaced as a whole by each change. */
  present: Pause | undefined;
  /** Processes with a record that was held back since they last logged HOLDFAST PAUSE SYNC. */
  #holders: readonly Process[] = [];

  constructor(log: { readonly timeMs: number }, ended: () => void) {
    this.#log = log;
    this.#ended = ended;
  }

  begin(mode: PauseMode, durationMs: number, cutOver = ''): void {
    const untilMs = Math.min(this.#log.timeMs + durationMs, Number.MAX_SAFE_INTEGER);
    if (durationMs <= 0) return;
    const added = { mode, untilMs, cutOver };
    const clientsUntilMs = Math.max(clientsUntilMsOf(this.present), clientsUntilMsOf(added));
    const pause = joined(this.present, added);
    this.present = pause.cutOver === '' ? pause : { ...pause, clientsUntilMs };
  }

  /** Ends the pause of a cut-over, and leaves what CLIENT PAUSE has asked for. */
  endCutOver(): void {
    const { present } = this;
    this.present = present && { mode: present.mode, untilMs: clientsUntilMsOf(present), cutOver: '' };
    this.endIfDue();
  }

  end(): void {
    if (this.present === undefined) return;
    this.present = undefined;
    this.#ended();
  }

  endIfDue(): void {
    if (this.present !== undefined && this.#log.timeMs >= this.present.untilMs) this.end();
  }

  isHolder(node: number, boot: number): boolean {
    const holders = this.#holders;
    for (let i = 0; i < holders.length; i++) if (holders[i]![0] === node && holders[i]![1] === boot) return true;
    return false;
  }

  addHolder(node: number, boot: number): void {
    this.#holders = [...this.#holders, [node, boot]];
  }

  /** Removes the node's earlier processes too, which can log nothing any more. */
  removeHolder(node: number): void {
    this.#holders = this.#holders.filter(([holder]) => holder !== node);
  }

  // --- MachinePart

  get digestText(): string {
    const { present } = this;
    const cutOver = present?.cutOver && `${present.cutOver},${clientsUntilMsOf(present)}`;
    const pauseText = present === undefined ? '' : `pause=${present.mode},${present.untilMs},${cutOver};`;
    return this.#holders.length === 0 ? pauseText : `${pauseText}pause-holders=${this.#holders.join(' ')};`;
  }

  save(): SavedParts {
    return {
      fields: {
        ...(this.present && { pause: this.present }),
        ...(this.#holders.length > 0 && { pauseHolders: this.#holders }),
      },
    };
  }

  load({ fields: { pause, pauseHolders = [] } }: PartSource): void {
    if ((pause !== undefined && !isPause(pause)) || !areProcesses(pauseHolders))
      throw sidecarError('its pause of clients is damaged');
    this.present = pause;
    this.#holders = pauseHolders;
  }

  beginCluster(): void {
    this.present = undefined;
    this.#holders = [];
  }
}

export const CLUSTER_PAUSE = new Key<ClusterPause>('the pause of clients');
