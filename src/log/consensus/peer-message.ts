// Messages between nodes, as the transport carries them: a small head (a msgpack array) and a body (log entries or
// records). The peer is authenticated, but may run another release or be broken: everything is checked before use.
//
// Heads; the first element is the kind:
//  [1, type, term, index, logTerm, commit, reject, hint, context, transfer, timeMs]   Raft message; body: its entries,
//                                or one part, the reference of a snapshot. A follower that is short of disk space adds
//                                the five fields of RoomReport (own-disk.ts) to its answers to heartbeats
//  [2, id, term, count]          records forwarded to the leader of `term`; body: one part, the records
//  [3, id, term, '', code]       the leader of `term` refuses the forwarded records `id` (src/base/refusals/forward.ts)
//  [4, node, incarnation, index] the committed entry `index` names this data directory for member `node`
//  [7, index, configuration]     the committed entry `index` holds this configuration (src/base/configuration.ts), as
//                                JSON
//  [10, wallMs, isReady, directories, syncMs, engineMs, trouble]   wall clock of the sender, whether it could serve
//                                clients if it led, its DirectoryReport as JSON, and its Health. A member with a priority
//                                or a zone adds priority, zone, isWilling and links (PlacementReport)
//  [11]                          from engine to engine; body: one part, opaque here
//  [12, 1, round, index, record, status]   status of the sender at a poison record (poison-records.ts)
//  [12, 2, round, index, record, promises]   the leader asks for the status
//  [12, 3, round, index, record, retries]    the leader says that the entry is to be applied
//  [13, index, term, isInStore]  newest snapshot from which the sender could start (snapshot-holders.ts); body: one part,
//                                its reference; only to witnesses
//  [14, id, term, target]        the sender's client asks the leader of `term` for a transfer (transfer-requests.ts)
//  [15, id, error]               outcome of that request; '' if the transfer has succeeded
import { Packr } from 'msgpackr';
import { copyBytes } from '../../base/bytes.ts';
import { isCount, isRecord, parsedJson } from '../../base/checks.ts';
import { configurationAtFrom, type ConfigurationAt } from '../../base/configuration.ts';
import { entryError, entryIndex, entryKind, entryTerm } from '../../base/entry.ts';
import { greatest } from '../../base/extremes.ts';
import { type Health, TROUBLES, WELL } from '../../base/health.ts';
import type { ConsensusMessage, EngineMessage } from '../../base/interfaces/link.ts';
import { honestMsgpack } from '../../base/msgpack-claims.ts';
import { type Placement, ZONE_FORM } from '../../base/placement.ts';
import { isPlaceOfRecord } from '../../base/record-envelope.ts';
import { decodeForwardCode } from '../../base/refusals/forward.ts';
import { NO_REFERENCE } from '../raft/message.ts';
import { MessageType, type Entry, type Message, type NodeId } from '../raft/types.ts';
import type { DirectoryReport, Naming } from './incarnations.ts';
import type { RoomReport } from './own-disk.ts';
import { packPlain, unpackPlain } from './plain-list.ts';
import { isRecordStatus, type PoisonMessage } from './poison-records.ts';
import type { HeldSnapshot } from './snapshot-holders.ts';

export type PeerMessage =
  | { readonly kind: 'raft'; readonly message: Message; readonly room: RoomReport | undefined }
  | {
      readonly kind: 'forward';
      readonly id: number;
      readonly term: number;
      readonly count: number;
      readonly records: Uint8Array;
    }
  /** Message for this node's engine, passed on unchanged. */
  | { readonly kind: 'engine'; readonly message: ConsensusMessage }
  | { readonly kind: 'configuration'; readonly at: ConfigurationAt }
  | { readonly kind: 'poison'; readonly message: PoisonMessage }
  | { readonly kind: 'snapshot'; readonly snapshot: HeldSnapshot }
  | { readonly kind: 'transfer'; readonly message: TransferMessage }
  | SelfReport
  | NamingReport;

export type TransferMessage =
  | { readonly what: 'request'; readonly id: number; readonly term: number; readonly target: number }
  | { readonly what: 'outcome'; readonly id: number; readonly error: string | undefined };

/** Naming by a committed entry. */
export interface NamingReport extends Naming {
  readonly kind: 'member';
}

export interface PlacementReport extends Placement {
  /** True if the member has a priority, and knows of no reason why the leadership should not return to it. */
  readonly isWilling: boolean;
  /** Number of other voters that it is connected to; 0 without a priority. */
  readonly links: number;
}

/** Report of a member on itself. */
export interface SelfReport {
  readonly kind: 'self';
  readonly wallMs: number;
  /** True when the member could serve clients if it led. */
  readonly isReady: boolean;
  readonly directories: DirectoryReport;
  readonly health: Health;
  readonly placement?: PlacementReport;
}

const packr = new Packr({ useRecords: false, int64AsType: 'number' });
const NO_BODY: readonly Uint8Array[] = [];
const MESSAGE_TYPE_MAX = greatest(Object.values(MessageType));

export function encodeRaftHead(m: Message, room?: RoomReport): Uint8Array {
  const list = [1, m.type, m.term, m.index, m.logTerm, m.commit, m.reject, m.hint, m.context, m.transfer, m.timeMs];
  if (room !== undefined)
    list.push(room.roomBytes, room.lastIndex, room.needsSnapshot, room.hasSnapshotter, room.lacksReserve);
  return packPlain(list) ?? packr.pack(list);
}

export function raftBody(m: Message): readonly Uint8Array[] {
  if (m.reference.length > 0) return [m.reference];
  return m.entries.length === 0 ? NO_BODY : m.entries.map((entry) => entry.bytes);
}

export function encodeForward(id: number, term: number, count: number): Uint8Array {
  return packr.pack([2, id, term, count]);
}

/** Returns head and body of a message from this node's engine to a peer's. */
export function encodeEngineMessage(
  message: Extract<EngineMessage, { type: 'forward-refused' | 'to-engine' }>,
): [Uint8Array, readonly Uint8Array[]] {
  if (message.type === 'to-engine') return [packr.pack([11]), [message.payload]];
  return [packr.pack([3, message.id, message.term, '', message.code]), NO_BODY];
}

export function encodeMember(node: number, incarnation: string, index: number): Uint8Array {
  return packr.pack([4, node, incarnation, index]);
}

export function encodeSelfReport(
  wallMs: number,
  isReady: boolean,
  directories: DirectoryReport,
  { syncMs, engineMs, trouble }: Health = WELL,
  placement?: PlacementReport,
): Uint8Array {
  const placed =
    placement === undefined ? [] : [placement.priority, placement.zone, placement.isWilling, placement.links];
  return packr.pack([10, wallMs, isReady, JSON.stringify(directories), syncMs, engineMs, trouble, ...placed]);
}

const isNaming = (value: unknown): value is Naming =>
  isRecord(value) && isCount(value['node']) && typeof value['incarnation'] === 'string' && isCount(value['index']);

function isDirectoryReport(value: unknown): value is DirectoryReport {
  if (!isRecord(value)) return false;
  const { through, namings, gap } = value;
  const isGap = gap === undefined || (isRecord(gap) && isCount(gap['index']) && isCount(gap['term']));
  return isGap && isCount(through) && Array.isArray(namings) && namings.every(isNaming);
}

function decodePlacement([priority, zone, isWilling, links]: readonly unknown[]): Pick<SelfReport, 'placement'> {
  if (!isCount(priority) || typeof zone !== 'string' || !isCount(links)) return {};
  return { placement: { priority, zone: ZONE_FORM.test(zone) ? zone : '', isWilling: isWilling === true, links } };
}

function decodeSelfReport(list: readonly unknown[]): SelfReport | string {
  const [, wallMs, isReady, text, syncMs, engineMs, sent, ...placed] = list;
  const directories = parsedJson(text);
  if (!isCount(wallMs) || !isCount(syncMs) || !isCount(engineMs) || !isDirectoryReport(directories))
    return "a member's report on itself is malformed";
  // A later release may know further troubles.
  const health = { syncMs, engineMs, trouble: TROUBLES.find((known) => known === sent) ?? 'stuck-engine' };
  return { kind: 'self', wallMs, isReady: isReady !== false, directories, health, ...decodePlacement(placed) };
}

export function encodeSnapshotHead({ index, term, isInStore }: HeldSnapshot): Uint8Array {
  return packr.pack([13, index, term, isInStore]);
}

export function encodePoisonMessage(message: PoisonMessage): Uint8Array {
  const { round, index } = message;
  if (message.what === 'status') return packr.pack([12, 1, round, index, message.record, message.status]);
  return packr.pack(
    message.what === 'ask'
      ? [12, 2, round, index, message.record, message.promises]
      : [12, 3, round, index, message.record, message.retries],
  );
}

function decodePoisonMessage([, what, round, index, detail, last]: readonly unknown[]): PoisonMessage | undefined {
  if (!isCount(round) || !isCount(index)) return undefined;
  if (what === 1 && isPlaceOfRecord(detail) && isRecordStatus(last))
    return { what: 'status', round, index, record: detail, status: last };
  if (what === 2 && isPlaceOfRecord(detail) && typeof last === 'boolean')
    return { what: 'ask', round, index, record: detail, promises: last };
  if (what === 3 && isPlaceOfRecord(detail) && typeof last === 'boolean')
    return { what: 'goOn', round, index, record: detail, retries: last };
  return undefined;
}

export function encodeTransferMessage(message: TransferMessage): Uint8Array {
  const { id } = message;
  return packr.pack(
    message.what === 'request' ? [14, id, message.term, message.target] : [15, id, message.error ?? ''],
  );
}

function decodeTransferMessage([kind, id, detail, target]: readonly unknown[]): TransferMessage | undefined {
  if (!isCount(id)) return undefined;
  if (kind === 14 && isCount(detail) && isCount(target)) return { what: 'request', id, term: detail, target };
  if (kind === 15 && typeof detail === 'string') return { what: 'outcome', id, error: detail || undefined };
  return undefined;
}

export function encodeConfigurationNews({ index, configuration }: ConfigurationAt): Uint8Array {
  return packr.pack([7, index, JSON.stringify(configuration)]);
}

/** Returns the message, or a text that says what is wrong with it. Never throws. */
export function decodePeerMessage(
  from: NodeId,
  to: NodeId,
  head: Uint8Array,
  body: readonly Uint8Array[],
): PeerMessage | string {
  let fields: unknown;
  try {
    fields = unpackPlain(head) ?? packr.unpack(honestMsgpack(head));
  } catch (thrown) {
    return `head is not msgpack: ${thrown instanceof Error ? thrown.message : String(thrown)}`;
  }
  if (!Array.isArray(fields)) return 'head is not an array';
  const list = fields as unknown[];
  switch (list[0]) {
    case 1:
      return decodeRaft(from, to, list, body);
    case 2: {
      const [, id, term, count] = list;
      const records = body[0];
      if (!isCount(id) || !isCount(term) || !isCount(count) || records === undefined || body.length !== 1) {
        return 'forward is malformed';
      }
      return { kind: 'forward', id, term, count, records };
    }
    case 3: {
      const [, id, term, , code] = list;
      if (!isCount(id) || !isCount(term)) return 'forward refusal is malformed';
      return { kind: 'engine', message: { type: 'forward-failed', id, code: decodeForwardCode(code) } };
    }
    case 4: {
      const [, node, incarnation, index] = list;
      const naming = { node, incarnation, index };
      return isNaming(naming) ? { kind: 'member', ...naming } : 'member message is malformed';
    }
    case 7: {
      const at = configurationAtFrom({ index: list[1], configuration: parsedJson(list[2]) });
      return at === undefined ? 'configuration message is malformed' : { kind: 'configuration', at };
    }
    case 10:
      return decodeSelfReport(list);
    case 12: {
      const message = decodePoisonMessage(list);
      return message === undefined ? 'poison-record message is malformed' : { kind: 'poison', message };
    }
    case 13: {
      const [, index, term, isInStore] = list;
      const [reference] = body;
      if (!isCount(index) || !isCount(term) || typeof isInStore !== 'boolean' || reference === undefined)
        return 'snapshot message is malformed';
      return { kind: 'snapshot', snapshot: { index, term, isInStore, reference: copyBytes(reference) } };
    }
    case 14:
    case 15: {
      const message = decodeTransferMessage(list);
      return message === undefined ? 'transfer message is malformed' : { kind: 'transfer', message };
    }
    case 11:
      return body.length === 1
        ? { kind: 'engine', message: { type: 'from-engine', from, payload: body[0]! } }
        : 'engine message is malformed';
    default:
      return `unknown kind ${String(list[0])}`;
  }
}

function decodeRaft(from: NodeId, to: NodeId, list: unknown[], body: readonly Uint8Array[]): PeerMessage | string {
  const [, type, term, index, logTerm, commit, reject, hint, context, transfer, timeMs, roomBytes, lastIndex] = list;
  if (
    !isCount(type) ||
    type < 1 ||
    type > MESSAGE_TYPE_MAX ||
    !isCount(term) ||
    !isCount(index) ||
    !isCount(logTerm) ||
    !isCount(commit) ||
    typeof reject !== 'boolean' ||
    !isCount(hint) ||
    !isCount(context) ||
    typeof transfer !== 'boolean' ||
    !isCount(timeMs)
  ) {
    return 'Raft message is malformed';
  }
  const entries: Entry[] = [];
  const reference = type === MessageType.snapshot ? copyBytes(body[0] ?? NO_REFERENCE) : NO_REFERENCE;
  for (const part of type === MessageType.snapshot ? NO_BODY : body) {
    // Copies small parts of a large receive buffer, which a cached entry must not keep alive.
    const bytes = part.buffer.byteLength > part.length + 1024 ? copyBytes(part) : part;
    const error = entryError(bytes);
    if (error !== undefined) return `entry ${index + entries.length + 1} from the peer: ${error}`;
    entries.push({ term: entryTerm(bytes), index: entryIndex(bytes), kind: entryKind(bytes), bytes });
  }
  return {
    kind: 'raft',
    room:
      isCount(roomBytes) && isCount(lastIndex)
        ? {
            roomBytes,
            lastIndex,
            needsSnapshot: list[13] === true,
            hasSnapshotter: list[14] === true,
            lacksReserve: list[15] === true,
          }
        : undefined,
    message: {
      type: type as MessageType,
      from,
      to,
      term,
      index,
      logTerm,
      entries,
      commit,
      reject,
      hint,
      context,
      transfer,
      timeMs,
      reference,
    },
  };
}
