// Facts about a cluster's backup, which its snapshotter reads from the object store and reports to the nodes.
import { isCount, isRecord } from './checks.ts';
import { printable } from './quoted.ts';

export const FAULT_CHARS_MAX = 500;
/** Latest time that a Date can hold. */
const TIME_MS_MAX = 8.64e15;

/** Result of `holdfast snapshot verify`. */
export interface Verification {
  /** End of the command, by the clock of its machine; 0: the stored result cannot be read. */
  readonly timeMs: number;
  /** Reason why it failed, in printable ASCII; empty: the backup was good. */
  readonly fault: string;
}

/** Log times between which every moment can be restored, up to the end of the backup. fromMs ≤ toMs. */
export interface RestorableSpan {
  readonly fromMs: number;
  readonly toMs: number;
}

export interface BackupState {
  /** Undefined: the backup was never verified. */
  readonly verification: Verification | undefined;
  /** Undefined: nothing can be restored. */
  readonly span: RestorableSpan | undefined;
  /** Id of a cluster that has replaced this one, according to the store. */
  readonly successor?: string | undefined;
}

const isTime = (value: unknown): value is number => isCount(value) && value <= TIME_MS_MAX;

/** Returns a text that is safe in a terminal and in a line of a reply. */
export const faultText = (text: string): string => printable(text, FAULT_CHARS_MAX);

/** Returns undefined for a value of another form. */
export function verificationFrom(value: unknown): Verification | undefined {
  if (!isRecord(value)) return undefined;
  const { timeMs, fault } = value;
  return isTime(timeMs) && typeof fault === 'string' ? { timeMs, fault: faultText(fault) } : undefined;
}

function spanFrom(value: unknown): RestorableSpan | undefined {
  if (!isRecord(value)) return undefined;
  const { fromMs, toMs } = value;
  return isTime(fromMs) && isTime(toMs) && fromMs <= toMs ? { fromMs, toMs } : undefined;
}

const idFrom = (value: unknown): string | undefined =>
  typeof value === 'string' && /^[\w-]{1,64}$/.test(value) ? value : undefined;

/** Returns undefined for a value of another form. */
export const backupStateFrom = (value: unknown): BackupState | undefined =>
  isRecord(value)
    ? {
        verification: verificationFrom(value['verification']),
        span: spanFrom(value['span']),
        successor: idFrom(value['successor']),
      }
    : undefined;
