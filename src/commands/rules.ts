// Rules by which a feature narrows what commands may do, and their defaults. They follow from machine state, so apply
// may depend on them.
import type { ReplicatedSettings } from '../base/replicated-settings.ts';
import { SlotSet } from '../base/slot-set.ts';
import type { Old } from '../old/old.ts';
import type { Args } from '../resp/args.ts';
import type { Handle } from '../store/keyspace/database.ts';
import type { Keyspace } from '../store/keyspace/keyspace.ts';
import { NOT_SERVED } from './cluster/slots.ts';
import type { CommandDeclaration } from './declaration.ts';

/** Returns the error for a slot that is not open. Its text differs between nodes, so it only ever goes to the client. */
export type Redirect = (slot: number, session: number) => string;

/** Fields of CommandContext that tie a script to one slot. */
export interface SlotUse {
  readonly settings: ReplicatedSettings;
  readonly old: Old;
  readonly mayWait: boolean;
  readonly sessionId: number;
  readonly redirect: Redirect | undefined;
  slot: number;
  missedSlot: number;
}

/** Slots of Redis Cluster that this cluster serves. An owned slot is closed while it is uncertain who has it. */
export interface SlotRules {
  /** False if the cluster has every key. Hot paths ask nothing else then. */
  readonly isPartial: boolean;
  readonly redirect: Redirect;
  readonly open: SlotSet;
  isOpen(slot: number): boolean;
  isOwned(slot: number): boolean;
  /** Returns whether the key, as latin1, is another cluster's: a change of it here belongs to a move. */
  isForeign(name: string): boolean;
  /** Returns whether the key is still arriving, or has left. Commands that list keys leave it out. */
  isForeignKey(keyspace: Keyspace, key: Handle): boolean;
  /** Returns whether the key's slot is closed. Such a key neither expires nor is evicted. */
  isClosedKey(keyspace: Keyspace, key: Handle): boolean;
  /** Returns the error for a script's call. A script that declares no key is bound to the slot of the first it uses. */
  callError(use: SlotUse, spec: CommandDeclaration, args: Args): string | undefined;
  /** Returns the reply for a script that has changed nothing and ended with this error. */
  scriptError(use: SlotUse, error: string): string;
  /** Called when a flush deletes the keys, including those that are arriving. */
  flushed(): void;
}

/** Command; those that change users are the ones with `forLog`. */
export type JudgedCommand = CommandDeclaration & { readonly forLog: unknown };

/** Role of this cluster towards others, as far as it limits clients. */
export interface RoleRules {
  /** Error for writes; undefined if the cluster takes them. */
  readonly writeRefusal: string | undefined;
  /** Error for changes of users and replicated settings. A primary takes them even if it refuses writes. */
  readonly settingsRefusal: string | undefined;
  /** True if the cluster's slots must stay as they are, since a cluster in another region has the same ones. */
  readonly isPaired: boolean;
  /** True unless the cluster is a standby, or has given way to one. It may refuse writes all the same. */
  readonly isPrimary: boolean;
  /** True if a failover has replaced the cluster, so that it neither takes writes nor receives them. */
  readonly isFenced: boolean;
  /** True while the data are only a part of a copy. */
  readonly isCopying: boolean;
  /** Returns the error for a client's command. */
  refusalOf(command: JudgedCommand): string | undefined;
}

export const EVERY_SLOT: SlotRules = {
  isPartial: false,
  redirect: () => NOT_SERVED,
  open: SlotSet.ALL,
  isOpen: () => true,
  isOwned: () => true,
  isForeign: () => false,
  isForeignKey: () => false,
  isClosedKey: () => false,
  callError: () => undefined,
  scriptError: (_use, error) => error,
  flushed: () => undefined,
};

export const ALWAYS_WRITABLE: RoleRules = {
  writeRefusal: undefined,
  settingsRefusal: undefined,
  isPaired: false,
  isPrimary: true,
  isFenced: false,
  isCopying: false,
  refusalOf: () => undefined,
};
