// Items that all shards have in common: users, libraries of functions, replicated settings and definitions. Reads them as text, and
// applies HOLDFAST SHARDTAKE, by which a leader logs another shard's later version of one:
//   SHARDTAKE KIND name replaced-time time [text]   without a text, the item is deleted
//   SHARDTAKE origin shard 0 time [TAKEN]           the seeds here are that shard's (stamps.ts)
import { must } from '../../../base/assert.ts';
import {
  assignSetting,
  isReplicatedSettingValue,
  isSettingAt,
  type ReplicatedSettings,
  settingFromText,
  settingNamesAt,
} from '../../../base/replicated-settings.ts';
import { splitRules, type Users } from '../../../commands/acl/users.ts';
import { replyOutcome } from '../../../commands/common/reply-forms.ts';
import type { CommandContext } from '../../../commands/context.ts';
import { DEFINITIONS, type Definitions } from '../../../commands/definitions.ts';
import { noEvents } from '../../../commands/effects/events.ts';
import { byHandler } from '../../../commands/effects/propagation.ts';
import { Errors } from '../../../commands/errors.ts';
import { LibraryError } from '../../../commands/scripting/functions.ts';
import { functionsOf } from '../../../commands/scripting/scripts.ts';
import type { Scripting } from '../../../commands/scripting/state.ts';
import { family, type CommandSpec } from '../../../commands/spec.ts';
import { ITEM_KINDS, type ItemKind, type Stamps } from '../../../commands/stamps.ts';
import { hasLineEdits } from '../../../old/settings.ts';

export interface ItemState {
  readonly users: Users;
  readonly scripting: Scripting;
  readonly settings: ReplicatedSettings;
  readonly definitions: Definitions;
  readonly stamps: Stamps;
  readonly version: number;
}

/** Returns the names of the items that exist. */
export function itemNames(
  { users, scripting, definitions, stamps, version }: ItemState,
  kind: ItemKind,
): readonly string[] {
  switch (kind) {
    case 'user':
      return users.setNames;
    case 'library':
      return scripting.libraries.records.map(({ name }) => name);
    case 'setting':
      return settingNamesAt(version);
    case 'definition':
      return [...definitions.texts.keys()];
    case 'line':
      return [...stamps].flatMap((stamp) => (stamp.kind === 'line' ? stamp.name : []));
  }
}

/**
 * Returns a user's rules, a library's source, a setting's value, a definition, or a line's edits; undefined if
 * there is no such item.
 */
export function itemText(state: ItemState, kind: ItemKind, name: string): string | undefined {
  const { users, scripting, settings, version } = state;
  switch (kind) {
    case 'user': {
      const user = users.find(name);
      return user === users.default && !users.isDefaultSet ? undefined : user?.state.text();
    }
    case 'library':
      return scripting.libraries.find(name)?.source;
    case 'setting':
      return isSettingAt(version, name) ? String(settings[name]) : undefined;
    case 'definition':
      return state.definitions.texts.get(name);
    case 'line':
      return state.stamps.find(kind, name)?.edit;
  }
}

function putLibrary(
  context: CommandContext,
  { scripting }: ItemState,
  name: string,
  source?: string,
): string | undefined {
  if (source === undefined) scripting.libraries.delete(name);
  else {
    try {
      const error = scripting.libraries.add([functionsOf(context).read(context, source)], true);
      if (error !== undefined) return error;
    } catch (thrown) {
      if (thrown instanceof LibraryError) return thrown.message;
      throw thrown;
    }
  }
  const propagated = source === undefined ? ['DELETE', name] : ['LOAD', 'REPLACE', source];
  context.effects?.addOfCode(['FUNCTION', ...propagated]);
  return undefined;
}

/** Returns an error text if the item cannot have this text. */
function put(
  context: CommandContext,
  state: ItemState,
  kind: ItemKind,
  name: string,
  text?: string,
): string | undefined {
  switch (kind) {
    case 'user':
      return state.users.take(name, text === undefined ? undefined : splitRules(text));
    case 'library':
      return putLibrary(context, state, name, text);
    case 'setting': {
      const value = text === undefined ? NaN : settingFromText(name, text);
      if (!isSettingAt(state.version, name) || !isReplicatedSettingValue(state.version, name, value))
        return 'ERR this shard has no such setting, or no such value for it';
      assignSetting(state.settings, name, value);
      return undefined;
    }
    case 'definition':
      return void state.definitions.put(name, text);
    case 'line':
      // Its stamp has the text.
      return undefined;
  }
}

function takeOrigin({ args, reply, stamps }: CommandContext): void {
  const timeMs = args.integer(5);
  if (!(timeMs > 0)) return reply.error(Errors.notInteger);
  stamps.offerOrigin({ name: args.latin1(3), timeMs }, args.count > 6);
  reply.ok();
}

/** Takes the other shard's version, unless the item has changed here since the leader compared the two. */
function take(context: CommandContext): void {
  const { args, old, reply, settings, stamps } = context;
  // The leader may have read the item before its shard yielded. A standby has only what its primary sends.
  const refusal = old.standbyTakesShardItems ? undefined : context.role.settingsRefusal;
  if (refusal !== undefined) return reply.error(refusal);
  if (args.latin1(2) === 'origin' && !old.shardTakesNoOrigin) return takeOrigin(context);
  const kind = ITEM_KINDS.find((known) => known === args.latin1(2));
  const isTooNew = kind === 'line' ? !hasLineEdits(old.version) : kind === 'definition' && old.shardTakesNoDefinitions;
  if (kind === undefined || isTooNew || args.count < 6 || args.count > 7) return reply.error(Errors.syntax);
  const [name, replacedMs, timeMs] = [args.latin1(3), args.integer(4), args.integer(5)];
  if (!(timeMs >= replacedMs)) return reply.error(Errors.notInteger);
  const known = stamps.find(kind, name);
  if ((known?.timeMs ?? 0) !== replacedMs) return reply.error('TRYAGAIN the item has changed meanwhile');
  const state = {
    users: must(context.users),
    scripting: must(context.scripting),
    settings,
    definitions: context.parts.get(DEFINITIONS),
    stamps,
    version: context.old.version,
  };
  const text = args.count === 7 ? args.latin1(6) : undefined;
  const isSame = itemText(state, kind, name) === text;
  const error = isSame ? undefined : put(context, state, kind, name, text);
  const isTaken = !isSame || (known?.isTaken ?? true);
  if (error === undefined)
    stamps.put({ kind, name, timeMs, isDeleted: text === undefined, isTaken, ...(kind === 'line' && { edit: text }) });
  replyOutcome(reply, error);
}

export const takeSubcommand: CommandSpec = family({ group: 'holdfast' })('shardtake', {
  usage: 'kind name replaced-time:int time:int [text]',
  arity: -6,
  flags: ['write', 'admin', 'noscript'],
  insideExec: 'refuse',
  since: '0.1.0',
  summary: "Takes another shard's version of a user, a library, a setting or a definition",
  forLog: () => 'ERR only a leader logs this command, by itself',
  secretsFrom: (args, push) => {
    if (args.count > 6 && args.is(2, 'USER')) push(6);
  },
  grows: 'carried',
  propagates: byHandler,
  events: noEvents,
  handler: take,
});
