// Interfaces of workloads: what clients do while faults happen, and what must hold.
import { OperationalError } from '../../base/errors.ts';
import type { Prng } from '../../base/prng.ts';
import type { Caller, Outcome } from './client.ts';

export interface Finding {
  readonly workload: string;
  /** Broken promise. */
  readonly text: string;
  /** Shortest history that shows it, if any. */
  readonly calls?: readonly object[];
}

export interface Workload {
  readonly name: string;
  /** Runs before the first fault. Without it, the keys are missing at first. */
  prepare?(client: Caller): Promise<void>;
  act(client: Caller, random: Prng): Promise<void>;
  /** Checks the results after all faults. */
  finish(client: Caller): Promise<void>;
}

/** Step in the terms of the model, and its outcome. */
export interface Done {
  readonly args: readonly string[];
  readonly outcome: Outcome;
}

export interface Notes {
  /** True if slots move between shards during the run. */
  readonly movesSlots?: boolean;
  command(workload: string, client: Pick<Caller, 'id'>, args: readonly string[], outcome: Outcome): void;
  violated(finding: Finding): void;
  /** Notes a verdict that took too long. */
  undecided(workload: string): void;
}

/** Notes the command, and reports an error that no client should get. Undefined: it was not sent. */
export async function ask(
  notes: Notes,
  workload: string,
  client: Pick<Caller, 'id' | 'call'>,
  ...args: readonly string[]
): Promise<Outcome | undefined> {
  const outcome = await client.call(...args);
  if (outcome === undefined) return undefined;
  notes.command(workload, client, args, outcome);
  if (outcome.kind === 'wrong')
    notes.violated({ workload, text: `${args.join(' ')} was answered with: ${outcome.error}` });
  return outcome;
}

/** Repeats a command until it is answered. Throws at OOM, the one refusal that does not pass with time. */
export async function insist(
  notes: Notes,
  workload: string,
  client: Pick<Caller, 'id' | 'call'>,
  ...args: readonly string[]
): Promise<Outcome> {
  for (;;) {
    const outcome = await ask(notes, workload, client, ...args);
    if (outcome === undefined) throw new Error(`the run ended before ${args[0]} was answered`);
    if (outcome.kind === 'answered') return outcome;
    if (outcome.error?.startsWith('OOM ') === true)
      throw new OperationalError(
        'CONFIG',
        `the data of the workload ${workload} do not fit into the nodes; lower --ballast, or give them more memory: ${outcome.error}`,
      );
  }
}
