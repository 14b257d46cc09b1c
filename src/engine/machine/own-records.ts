// Records that nodes write by themselves: expired and evicted keys and absent members, from the leader, and replicated
// settings, from CONFIG SET or from the leader.
import { must } from '../../base/assert.ts';
import {
  assignSetting,
  isBackupSetting,
  isJointSetting,
  isReplicatedSettingValue,
  isScriptCeilingAt,
  isSettingAt,
  JOINT_DECISION,
  type SettingList,
  settingValueAt,
  UNDECIDED,
} from '../../base/replicated-settings.ts';
import { DEFAULT_USER } from '../../commands/acl/user.ts';
import { passwordRules } from '../../commands/acl/users.ts';
import type { CommandContext } from '../../commands/context.ts';
import { dropExpiredElements } from '../../commands/effects/expired-elements.ts';
import { isImporting } from '../../commands/keys/importing.ts';
import { SEED_MS } from '../../commands/stamps.ts';
import { settingVersion } from '../../old/settings.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import { ValueType } from '../../store/keyspace/types.ts';
import type { ApplySink } from './apply-sink.ts';
import { applyLineEdits } from './line-edits.ts';
import { lineEditsAt, PayloadReader, readSettings, readText, type RecordView } from './record-codec.ts';

/** Number of expired elements that one record deletes from keys that have not expired themselves. */
const ELEMENTS_MAX = 4096;
const NO_EXPIRY = -1;

/** The slot may have closed since the leader chose the key. */
const stays = (context: CommandContext, key: Handle): boolean =>
  !context.old.leaderDeletesClosedKeys && context.slots.isClosedKey(context.keyspace, key);

/** Deletes keys that were seen past their deadlines, and expired elements of others. */
export function applyExpire(context: CommandContext, record: RecordView): void {
  const reader = new PayloadReader(record.bytes, record.payload, record.end);
  const now = Math.max(context.logTimeMs, reader.uint53());
  if (!context.old.expiryIgnoresImport && isImporting(context.keyspace, context.logTimeMs)) return context.reply.ok();
  if (context.role.writeRefusal !== undefined) return context.reply.ok();
  const db = (context.db = context.keyspace.database(record.db));
  const { expiredFields } = context.keyspace;
  let elements = ELEMENTS_MAX;
  for (let left = reader.uint32(); left > 0; left--) {
    const deadline = reader.uint53();
    const length = reader.uint32();
    const start = reader.skip(length);
    const key = db.find(record.bytes, start, start + length);
    if (key === 0 || stays(context, key)) continue;
    const own = context.keyspace.expiryMs(key);
    if ((own === deadline || own === NO_EXPIRY) && db.isExpired(key, now)) {
      context.effects?.noteExpiry(context, db.number, key, now);
      context.keyspace.removeExpired(db, key, now);
      context.dirty++;
    } else if (elements > 0) {
      const isHash = context.keyspace.type(key) === ValueType.hash;
      const dropped = dropExpiredElements(context, key, now, elements);
      if (isHash) context.keyspace.expiredFields += dropped;
      elements -= dropped;
      context.dirty += dropped;
    }
  }
  context.keyspace.expiredFieldsByLeader += context.keyspace.expiredFields - expiredFields;
  context.listener?.ran(context, 'expired');
  context.reply.ok();
}

/** Deletes keys to make room. */
export function applyEvict(context: CommandContext, record: RecordView): void {
  if (context.role.writeRefusal !== undefined) return context.reply.ok();
  const reader = new PayloadReader(record.bytes, record.payload, record.end);
  const db = context.keyspace.database(record.db);
  for (let left = reader.uint32(); left > 0; left--) {
    const length = reader.uint32();
    const start = reader.skip(length);
    const key = db.find(record.bytes, start, start + length);
    if (key === 0 || stays(context, key)) continue;
    db.remove(key);
    context.keyspace.evictedKeys++;
    context.dirty++;
  }
  context.listener?.ran(context, 'evicted');
  context.reply.ok();
}

/** Reports a member that was counted as having no subscribers. The state does not change. */
export function applyAbsent(context: CommandContext, record: RecordView, sink: ApplySink): void {
  sink.countedEmpty?.(new PayloadReader(record.bytes, record.payload, record.end).uint32());
  context.reply.ok();
}

/** Returns an error text if the password stays. */
function setDefaultPassword(context: CommandContext, hash: string): string | undefined {
  const error =
    context.role.settingsRefusal ?? must(context.users, 'apply has users').set(DEFAULT_USER, passwordRules(hash));
  if (error === undefined) context.stamps.changed(context, 'user', DEFAULT_USER);
  return error;
}

/** Gives values to the joint settings that are still undecided, so that a CONFIG SET which came first stays. */
function applyJointDecision(context: CommandContext, decided: SettingList): void {
  const { old, role, settings, stamps } = context;
  for (const [name, value] of decided) {
    if (!isJointSetting(name) || settings[name] !== UNDECIDED) continue;
    if (!isReplicatedSettingValue(old.version, name, value)) continue;
    if (role.settingsRefusal !== undefined && !isBackupSetting(name)) continue;
    assignSetting(settings, name, value);
    // A value from files must not replace other shards'. Only a command's `auto`, which they have too, needs a new time.
    if ((stamps.find('setting', name)?.timeMs ?? 0) > SEED_MS) stamps.changed(context, 'setting', name);
    // A shard makes its list of items anew when this count rises.
    else stamps.changes++;
  }
  context.reply.ok();
}

export function applySettings(context: CommandContext, record: RecordView): void {
  const { version } = context.old;
  let refusal: string | undefined;
  const reader = new PayloadReader(record.bytes, record.payload, record.end);
  const settings = readSettings(reader);
  if (settings[0]?.[0] === JOINT_DECISION) return applyJointDecision(context, settings);
  const edits = lineEditsAt(record, reader.position);
  if (edits !== undefined) return applyLineEdits(context, settings, edits);
  const isOfOwnBackup = settings.every(([name]) => isBackupSetting(name));
  // The password comes first, since only it can fail alone: a CONFIG SET changes all or nothing.
  if (reader.position < record.end) {
    const error = setDefaultPassword(context, readText(reader));
    if (error !== undefined) return context.reply.error(error);
  }
  for (const [name, value] of settings) {
    // A standby has members of its own, and runs scripts that read.
    if (isScriptCeilingAt(version, name)) {
      assignSetting(context.settings, name, value);
      continue;
    }
    refusal = isOfOwnBackup ? undefined : context.role.settingsRefusal;
    if (refusal !== undefined) continue;
    if (!isSettingAt(version, name) || !isReplicatedSettingValue(version, name, value)) continue;
    // Raising the version completes a value that the older log held in part, unless the cluster has another by now.
    const part = settingValueAt(settingVersion(name), name, value);
    if (record.node === 0 && part !== value && part !== context.settings[name]) continue;
    assignSetting(context.settings, name, value);
    // A record without a node raises the machine version. Its values come from a file, and must not replace other
    // clusters'.
    if (record.node !== 0) context.stamps.changed(context, 'setting', name);
    // Otherwise a shard whose files lack the patterns would lose jobs, and never know that the others keep them.
    else if (name === 'reliable-pops' && value !== '') context.stamps.seededLate('setting', name);
  }
  if (refusal !== undefined) context.reply.error(refusal);
  else context.reply.ok();
}

/** Ends a node's own transaction at the command that has failed. */
export function stepFailed(context: CommandContext, error: string): void {
  context.onStepError?.(`${context.args.latin1(0).slice(0, 64)}: ${error}`);
  context.reply.error(error);
}
