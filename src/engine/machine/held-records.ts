// Decides which records apply holds back. A gate stalls new writes once its node has applied a pause of all members, but
// earlier ones may stand behind the pause in the log. A write may also lack room (src/commands/growth/room.ts). Such a
// record does nothing and gets no reply. Its node keeps it, and logs it again later (src/server/sessions/held-writes.ts).
//
// What must hold:
// - No write of a client is applied during a pause.
// - No record overtakes a held one of its connection, even if the pause ends between the two. So all further records of
//   that process's clients are held, until it logs HOLDFAST PAUSE SYNC: it has then seen every one of them.
import { RECORD_BYTES_MAX } from '../../base/limits.ts';
import { LINK_USER } from '../../commands/acl/users.ts';
import { type ClusterPause, isPausedWrite } from '../../commands/pause/cluster-pause.ts';
import type { Scripting } from '../../commands/scripting/state.ts';
import type { CommandTable } from '../../commands/table.ts';
import { Args } from '../../resp/args.ts';
import { parseMultibulk } from '../../resp/multibulk.ts';
import type { ApplySink } from './apply-sink.ts';
import { commandsAt, RecordKind, type RecordView } from './record-codec.ts';

interface PausedMachine {
  readonly pause: ClusterPause;
  readonly scripting: Scripting;
  readonly table: CommandTable;
}

/** Returns whether a client's record must wait for the end of the present pause. Other shards' records go on. */
export function isPaused({ pause, scripting, table }: PausedMachine, record: RecordView): boolean {
  if (pause.present === undefined || record.user === LINK_USER.number) return false;
  const { bytes, end, kind } = record;
  if (kind !== RecordKind.command && kind !== RecordKind.exec) return false;
  const args = new Args();
  for (let at = commandsAt(kind, bytes, record.payload, end); at < end;) {
    at = parseMultibulk(args, bytes, at, end, 0x7fff_ffff, RECORD_BYTES_MAX);
    if (at === -1) return false;
    const spec = table.lookup(args);
    if (spec === undefined || table.argumentsError(spec, args) !== undefined) continue;
    if (isPausedWrite(spec, args, scripting)) return true;
  }
  return false;
}

/** Ends a pause that has run out. Returns true if apply must pass over the record, of which it then notifies the sink. */
export function holdsBack(machine: PausedMachine, record: RecordView, sink: ApplySink): boolean {
  const { pause } = machine;
  if (record.session === 0 || !pause.isHolder(record.node, record.boot)) {
    // A checkpoint must be the last change of its entry, so it serves no blocked client.
    if (record.kind !== RecordKind.checkpoint) pause.endIfDue();
    if (record.session === 0 || !isPaused(machine, record)) return false;
    pause.addHolder(record.node, record.boot);
  }
  sink.held?.(record);
  return true;
}

/** Holds back a record that has begun, and lacks room. */
export function holdForRoom({ pause }: PausedMachine, record: RecordView, sink: ApplySink): void {
  pause.addHolder(record.node, record.boot);
  sink.lacksRoom?.(record);
}
