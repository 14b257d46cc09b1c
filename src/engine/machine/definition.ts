// What a machine consists of: the core's commands and types, and those of its features, with their parts of the state
// and their rules for apply.
import { assert } from '../../base/assert.ts';
import type { LogPlace } from '../../base/log-place.ts';
import type { Registry } from '../../base/registry.ts';
import type { ReplicatedSettings } from '../../base/replicated-settings.ts';
import type { Users } from '../../commands/acl/users.ts';
import { coreCommands, coreTypes } from '../../commands/all.ts';
import type { ModuleName } from '../../commands/api.ts';
import type { CommandContext } from '../../commands/context.ts';
import { holdfastCommand } from '../../commands/holdfast/commands.ts';
import type { MachinePart } from '../../commands/machine-part.ts';
import { ALWAYS_WRITABLE, EVERY_SLOT, type RoleRules, type SlotRules } from '../../commands/rules.ts';
import type { CommandSpec } from '../../commands/spec.ts';
import { CommandTable } from '../../commands/table.ts';
import type { Old } from '../../old/old.ts';
import type { ValueTypeDefinition } from '../../store/keyspace/value-type.ts';
import type { Tier } from '../../store/tier/tier.ts';
import type { RecordView } from './record-codec.ts';
import type { Waiter, Waiters, WaitingSink } from './waiters.ts';

interface Receiver {
  /** Name of what another cluster is sending to this one; '' for nothing. Hidden data last as long as it stays. */
  readonly transfer: string;
}

export interface RecordSlots extends SlotRules, Receiver {
  /** Number that rises whenever the owned or the open slots change. */
  readonly changes: number;
  /** Sets the context's slot. Returns an error text if the record must not run: its slot may have closed on its way. */
  recordError(context: CommandContext, record: RecordView): string | undefined;
  /** Returns the error for a blocked client whose slot is closed. */
  waiterError(waiter: Waiter, session: number): string | undefined;
  /** Unblocks the clients whose keys have left. */
  changed(sink: WaitingSink): void;
}

export interface RecordRole extends RoleRules, Receiver {
  /** Called after a record that has changed `writeRefusal`. */
  changed(sink: WaitingSink): void;
}

/** Applies records that have an id, at most one for each id. */
export interface RecordIds {
  /** Memory that the ids take. */
  readonly bytes: number;
  /** Called before each record, since one with an id may be refused before `apply`. */
  begin(): void;
  /** `run` applies the record's commands, and replies to `context.reply`. */
  apply(context: CommandContext, record: RecordView, run: () => void): void;
  /** Returns whether a record with this id is sure to change nothing, because an earlier one has run. */
  has(user: number, bytes: Uint8Array, start: number, end: number): boolean;
  /** Drops the ids that came with an unfinished transfer. */
  dropStaged(): void;
}

/** Rules that apply asks for each record, in a fixed order. At most one feature gives each. */
export interface ApplyRules {
  readonly slots: RecordSlots;
  readonly role: RecordRole;
  readonly ids: RecordIds;
}

const nothing = (): undefined => undefined;

export const NO_RULES: ApplyRules = {
  slots: { ...EVERY_SLOT, transfer: '', changes: 0, recordError: nothing, waiterError: nothing, changed: nothing },
  role: { ...ALWAYS_WRITABLE, transfer: '', changed: nothing },
  ids: {
    bytes: 0,
    begin: nothing,
    apply: () => assert(false, 'a record with an id needs a feature that keeps ids'),
    has: () => false,
    dropStaged: nothing,
  },
};

/** Machine, as its features see it. */
export interface MachineHost extends ApplyRules {
  readonly table: CommandTable;
  readonly settings: ReplicatedSettings;
  readonly users: Users;
  readonly waiters: Waiters;
  readonly parts: Registry<MachinePart>;
  readonly hashKey: Uint8Array;
  readonly timeMs: number;
  readonly version: number;
  readonly old: Old;
  readonly place: LogPlace;
}

export interface MachineFeature {
  readonly commands?: readonly CommandSpec[];
  /** Subcommands of HOLDFAST, and their lines in HOLDFAST HELP. */
  readonly subcommands?: readonly CommandSpec[];
  readonly help?: readonly string[];
  readonly types?: readonly ValueTypeDefinition[];
  /** Modules that have these commands in Redis. Clients look for their names. */
  readonly modules?: readonly ModuleName[];
  /** Adds the feature's parts to a new machine. Returns its rules. */
  readonly install?: (machine: MachineHost) => Partial<ApplyRules> | undefined;
}

export interface MachineDefinition {
  readonly table: CommandTable;
  readonly types: readonly ValueTypeDefinition[];
  readonly features: readonly MachineFeature[];
  /** Disk for cold values. It changes no outcome, and stands here so that every machine of the process gets it. */
  readonly tier?: Tier | undefined;
  /** See KeyspaceOptions. It changes no outcome either. */
  readonly hasShortSegments?: boolean;
  /**
   * Called between two writes whenever they have made or borrowed some MiB, since no timer can free their dead buffers
   * while an entry is applied. It must not influence the state.
   */
  readonly onMuchMade?: () => void;
  /** See KeyspaceOptions. Outcomes depend on it, so all machines of a cluster have the same. */
  readonly versionBits?: number;
}

export function defineMachine(features: readonly MachineFeature[]): MachineDefinition {
  const types = [...coreTypes, ...features.flatMap((feature) => feature.types ?? [])];
  const holdfast = holdfastCommand(
    features.flatMap(({ subcommands = [] }) => subcommands),
    features.flatMap(({ help = [] }) => help),
    types,
  );
  return {
    table: new CommandTable(
      coreCommands,
      [holdfast],
      features.flatMap(({ commands = [] }) => commands),
    ),
    types,
    features,
  };
}
