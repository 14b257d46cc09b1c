// Judges the lines that an operator has edited in a member's configuration, when that member logs them at its start
// (src/server/config/changed-lines.ts). The machine keeps the newest edits of each line that have counted, in a stamp that
// shards and standbys share. Its text is, oldest first and joined by spaces:
//   id,log time,hash of the value,1 if doubtful or else 0
//
// What must hold:
// - An edit counts at most once, however often it is logged.
// - An edit is late, and changes nothing, if its node has missed an edit to the same value, or one that has come since
//   that node's last start.
// - An edit that counts although its node may have missed others is doubtful: it could be an old one that no member has
//   started with. The members whose lines it overrules then alert.
// - An edit counts as made when its node first started with it, so it replaces no value that a command has given since.
// - An edit of a user's line names the last change of that user that came before it, and replaces no other.
//
// In a record, a user's line has the name "user NAME", and as its value the noted value, a space and the rules.
import { must } from '../../base/assert.ts';
import {
  assignSetting,
  isBackupSetting,
  isReplicatedSettingValue,
  isSettingAt,
  type SettingList,
  type SettingValue,
} from '../../base/replicated-settings.ts';
import { sha256Hex } from '../../base/sha.ts';
import { splitRules } from '../../commands/acl/users.ts';
import type { CommandContext } from '../../commands/context.ts';
import type { RoleRules } from '../../commands/rules.ts';
import { lineName, SEED_MS, type Stamps } from '../../commands/stamps.ts';
import type { LineEdit, LineEdits } from './record-codec.ts';

/** Edits that the machine keeps of each line. A forgotten one that comes again is doubtful. */
const EDITS_MAX = 32;
const HASH_DIGITS = 16;
/** Time that wins over every value from the files (Stamps.seededLate), and loses to every command. */
const AFTER_SEEDS_MS = SEED_MS + 2;

/** Noted value of a user whose line is gone. */
export const REMOVED = '';
/** Begins the noted value of a requirepass. Its rules change only the user's password. */
export const OF_REQUIREPASS = 'requirepass:';
/** `madeMs` of an edit that ACL LOAD or a later change has overtaken. It only makes the same edit late on other nodes. */
export const IN_EFFECT_MS = 0;

const USER_LINE = lineName('user', '');
/** Returns undefined for the line of a setting. */
export const userOfLine = (line: string): string | undefined =>
  line.startsWith(USER_LINE) ? line.slice(USER_LINE.length) : undefined;

/** A standby has its primary's users and settings, except those of its own backup. */
export const heedsLine = (role: RoleRules, setting: string): boolean =>
  role.settingsRefusal === undefined || isBackupSetting(setting);

export interface CountedEdit {
  readonly id: string;
  readonly timeMs: number;
  readonly hash: string;
  readonly isDoubtful: boolean;
}

export const valueHash = (value: SettingValue): string => sha256Hex(String(value)).slice(0, HASH_DIGITS);

/** Returns the edits of a line that have counted, oldest first. */
export function countedEdits(stamps: Stamps, line: string): CountedEdit[] {
  return (stamps.find('line', line)?.edit?.split(' ') ?? []).map((text) => {
    const [id = '', timeMs, hash = '', doubt] = text.split(',');
    return { id, timeMs: Number(timeMs), hash, isDoubtful: doubt === '1' };
  });
}

const textOf = ({ id, timeMs, hash, isDoubtful }: CountedEdit): string => [id, timeMs, hash, Number(isDoubtful)].join();

/** Returns the edits behind the last one that `had` names; all of them if it names none. */
export const missedEdits = (counted: readonly CountedEdit[], had: ReadonlyArray<string | undefined>): CountedEdit[] =>
  counted.slice(counted.findLastIndex(({ id }) => had.includes(id)) + 1);

/** Returns whether the edit has counted already, or is late. */
function isVoid({ id, had, assumed, sinceMs }: LineEdit, hash: string, counted: readonly CountedEdit[]): boolean {
  if (counted.some((other) => other.id === id)) return true;
  return missedEdits(counted, [...had, assumed]).some((other) => other.hash === hash || other.timeMs > sinceMs);
}

/** Adds an edit to those that have counted, unless it is void. Returns whether it did. */
function count(stamps: Stamps, line: string, edit: LineEdit, hash: string, timeMs: number, stampMs: number): boolean {
  const counted = countedEdits(stamps, line);
  if (isVoid(edit, hash, counted)) return false;
  counted.push({ id: edit.id, timeMs, hash, isDoubtful: missedEdits(counted, edit.had).length > 0 });
  stamps.put({ ...stamps.next(stampMs, 'line', line), edit: counted.slice(-EDITS_MAX).map(textOf).join(' ') });
  return true;
}

function editUser(context: CommandContext, name: string, text: string, edit: LineEdit, stampMs: number): void {
  const { logTimeMs, stamps } = context;
  const value = text.slice(0, text.indexOf(' '));
  const counts = (timeMs: number): boolean =>
    count(stamps, lineName('user', name), edit, valueHash(value), timeMs, stampMs);
  if (edit.madeMs === IN_EFFECT_MS) return void counts(IN_EFFECT_MS);
  // The node has missed a change. Its edit leaves no trace, so a member that has seen the order can still make it.
  if ((stamps.find('user', name)?.timeMs ?? 0) > edit.madeMs || !counts(logTimeMs)) return;
  const users = must(context.users, 'apply has users');
  const rules = value === REMOVED ? undefined : splitRules(text.slice(value.length));
  const error = value.startsWith(OF_REQUIREPASS) ? users.set(name, rules!) : users.take(name, rules);
  // After an error the user differs from the line, and the node raises an alert for that.
  if (error === undefined) stamps.put({ ...stamps.next(stampMs, 'user', name), isDeleted: rules === undefined });
}

/** Applies a `setting` record that comes from lines. */
export function applyLineEdits(context: CommandContext, settings: SettingList, { isCutOff, edits }: LineEdits): void {
  const { logTimeMs, old, role, stamps } = context;
  // The earliest possible time replaces what this shard knows, and loses to any change of the others that it lacks.
  const stampMs = isCutOff ? AFTER_SEEDS_MS : logTimeMs;
  for (const [i, [name, value]] of settings.entries()) {
    if (!heedsLine(role, name)) continue;
    const [user, edit] = [userOfLine(name), edits[i]!];
    if (user !== undefined) editUser(context, user, String(value), edit, stampMs);
    if (!isSettingAt(old.version, name) || !isReplicatedSettingValue(old.version, name, value)) continue;
    if (!count(stamps, lineName('setting', name), edit, valueHash(value), logTimeMs, stampMs)) continue;
    // A time in the future comes from another shard's wrong clock, and must not block every edit until then.
    const changedMs = stamps.find('setting', name)?.timeMs ?? 0;
    if (changedMs > edit.madeMs && changedMs <= logTimeMs) continue;
    assignSetting(context.settings, name, value);
    stamps.put(stamps.next(stampMs, 'setting', name));
  }
  context.reply.ok();
}
