// Part of the server that the standby commands use.
import type { LogPlace } from '../../../base/log-place.ts';
import { Key } from '../../../base/registry.ts';
import type { StandbyReport, PageHead } from './state.ts';

export interface StandbyRequest {
  readonly addresses: readonly string[];
  readonly isTls: boolean;
  readonly mayDelete: boolean;
}

/** Changes after a place, the first page of a copy, or its next. */
export type PullRequest = LogPlace | 'copy' | 'more';

export interface PulledPage {
  readonly head: PageHead;
  readonly commands: Uint8Array;
}

/** Page as its sender has it. The commands are in chunks, which are valid until the next write. */
export interface OfferedPage {
  readonly head: PageHead;
  readonly commands: readonly Uint8Array[];
}

export interface StandbyApi {
  /**
   * Checks that this cluster can be the primary's standby, and has that logged. Calls back with an error text, if any.
   */
  begin(session: number, wish: StandbyRequest, done: (error: string | undefined) => void): void;
  /** `nowMs` is the time of the read. */
  report(session: number, nowMs: number): StandbyReport;
  /** Returns one page or more, in order, or an error text. */
  pull(session: number, request: PullRequest, nowMs: number): readonly OfferedPage[] | string;
}

export const STANDBY_API = new Key<StandbyApi>('the service of the standby');
