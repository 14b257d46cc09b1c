// Judges the lines that an operator has edited in a member's configuration, when that member logs them at its start
// (src/server/config/changed-lines.ts). The machine keeps the time, the id and the value of each line's last edit, as a
// stamp that all shards share.
//
// What must hold:
// - An edit counts at most once, however often it is logged.
// - An edit is late, and changes nothing, if another member's edit of that line has come since its own node's last start.
// - An edit is late too if it only repeats the value of the last edit, unless its own node has had that one already.
// - An edit counts as made when its node started, so it replaces no value that a command has given since.
import {
  assignSetting,
  isBackupSetting,
  isReplicatedSettingValue,
  isSettingAt,
  type SettingList,
  type SettingValue,
} from '../../base/replicated-settings.ts';
import type { CommandContext } from '../../commands/context.ts';
import type { RoleRules } from '../../commands/rules.ts';
import { lineName, type Stamps } from '../../commands/stamps.ts';
import type { LineEdit, LineEdits } from './record-codec.ts';

/** A standby has its primary's settings, except those of its own backup. */
export const heedsLine = (role: RoleRules, setting: string): boolean =>
  role.settingsRefusal === undefined || isBackupSetting(setting);

interface LastEdit {
  readonly timeMs: number;
  readonly id: string;
  readonly value: string;
}

/** Returns the last edit of a line that was not late. */
export function lastEditOf(stamps: Stamps, line: string): LastEdit | undefined {
  const stamp = stamps.find('line', line);
  if (stamp?.edit === undefined) return undefined;
  const [id = '', ...value] = stamp.edit.split(' ');
  return { timeMs: stamp.timeMs, id, value: value.join(' ') };
}

/** Returns whether the edit has counted already, or is late. */
function isVoid({ ids, sinceMs }: LineEdit, value: SettingValue, last: LastEdit): boolean {
  return ids.includes(last.id) ? last.id === ids.at(-1) : last.timeMs > sinceMs || last.value === String(value);
}

/** Applies a `setting` record that comes from lines. */
export function applyLineEdits(context: CommandContext, settings: SettingList, { startedMs, edits }: LineEdits): void {
  const { logTimeMs, old, role, stamps } = context;
  for (const [i, [name, value]] of settings.entries()) {
    if (!heedsLine(role, name)) continue;
    if (!isSettingAt(old.version, name) || !isReplicatedSettingValue(old.version, name, value)) continue;
    const [line, edit] = [lineName('setting', name), edits[i]!];
    const last = lastEditOf(stamps, line);
    if (last !== undefined && isVoid(edit, value, last)) continue;
    stamps.put({ ...stamps.next(logTimeMs, 'line', line), edit: `${edit.ids.at(-1)} ${value}` });
    // A time in the future comes from another shard's wrong clock, and must not block every edit until then.
    const changedMs = stamps.find('setting', name)?.timeMs ?? 0;
    if (changedMs > startedMs && changedMs <= logTimeMs) continue;
    assignSetting(context.settings, name, value);
    stamps.changed(context, 'setting', name);
  }
  context.reply.ok();
}
