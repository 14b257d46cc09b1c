// Judges the lines that an operator has edited in a member's configuration, when that member logs them at its start
// (src/server/config/changed-lines.ts). The machine keeps the time and the id of each line's last edit, as a stamp that
// all shards share.
//
// What must hold:
// - An edit counts at most once, however often it is logged.
// - An edit is late, and changes nothing, if another member's edit of that line has come since its own node's last start.
// - An edit counts as made when its node started, so it replaces no value that a command has given since.
import {
  assignSetting,
  isBackupSetting,
  isReplicatedSettingValue,
  isSettingAt,
  type SettingList,
} from '../../base/replicated-settings.ts';
import type { CommandContext } from '../../commands/context.ts';
import type { RoleRules } from '../../commands/rules.ts';
import { type ItemKind, lineName } from '../../commands/stamps.ts';
import type { LineEdit, LineEdits } from './record-codec.ts';

/** A standby has its primary's settings, except those of its own backup. */
export const heedsLine = (role: RoleRules, setting: string): boolean =>
  role.settingsRefusal === undefined || isBackupSetting(setting);

/** Notes the edit of an item's line, unless it is late or repeated. Returns whether the item is to get the line's value. */
function takesEdit(context: CommandContext, kind: ItemKind, name: string, edit: LineEdit, startedMs: number): boolean {
  const { logTimeMs, stamps } = context;
  const line = lineName(kind, name);
  const last = stamps.find('line', line);
  const isOwn = last?.edit !== undefined && edit.ids.includes(last.edit);
  const id = edit.ids.at(-1);
  if (last !== undefined && (isOwn ? last.edit === id : last.timeMs > edit.sinceMs)) return false;
  stamps.put({ ...stamps.next(logTimeMs, 'line', line), edit: id });
  // A time in the future comes from another shard's wrong clock, and must not block every edit until then.
  const changedMs = stamps.find(kind, name)?.timeMs ?? 0;
  return changedMs <= startedMs || changedMs > logTimeMs;
}

/** Applies a `setting` record that comes from lines. */
export function applyLineEdits(context: CommandContext, settings: SettingList, { startedMs, edits }: LineEdits): void {
  const { old, role, stamps } = context;
  for (const [i, [name, value]] of settings.entries()) {
    if (!heedsLine(role, name)) continue;
    if (!isSettingAt(old.version, name) || !isReplicatedSettingValue(old.version, name, value)) continue;
    if (!takesEdit(context, 'setting', name, edits[i]!, startedMs)) continue;
    assignSetting(context.settings, name, value);
    stamps.changed(context, 'setting', name);
  }
  context.reply.ok();
}
