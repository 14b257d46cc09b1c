// Limits of every queue, loop and message. Relations between them are asserted at load. The last word of a name is its
// unit.
import { assert } from './assert.ts';

export const KiB = 1024;
export const MiB = 1024 * KiB;
export const GiB = 1024 * MiB;

/** Size at which a log entry is closed; a single larger record still goes in alone. */
export const BATCH_TARGET_BYTES = 256 * KiB;
/** Largest log entry: header and records. */
export const ENTRY_BYTES_MAX = 640 * MiB;
/** Largest record: envelope and RESP bytes of one command or one EXEC. */
export const RECORD_BYTES_MAX = 600 * MiB;
/** Most records in an entry: a record's number has 16 bits in a key's modification version. */
export const BATCH_RECORDS_MAX = 0xffff;
/**
 * Most entry bytes in one append message to a peer, unless its first entry alone is larger. Followers that keep up need
 * less; for one far behind, entries are read from disk while all others wait (bench/README.md, join).
 */
export const APPEND_MESSAGE_BYTES_MAX = 64 * KiB;
/** Most bytes of entries sent to a follower before the leader waits for an acknowledgement. */
export const INFLIGHT_BYTES_MAX = 16 * MiB;
/** Most unacknowledged append messages to a follower. */
export const INFLIGHT_MESSAGES_MAX = 256;
/** Size of the chunks into which peer messages are cut, so that a heartbeat never waits behind a large entry. */
export const PEER_CHUNK_BYTES_MAX = 1 * MiB;
/** Largest peer message once reassembled: a largest entry, and its head. */
export const PEER_MESSAGE_BYTES_MAX = ENTRY_BYTES_MAX + 1 * MiB;
/** Uncommitted bytes in the leader's log above which proposals are refused. Sockets stop being read long before. */
export const UNCOMMITTED_BYTES_MAX = 256 * MiB;
/** Memory (held-bytes.ts) of entries that the leader's own disk lacks, above which commits wait for that disk. */
export const UNSYNCED_BYTES_MAX = 16 * MiB;
/** Most memory (held-bytes.ts) of entries sent from consensus to the engine and not applied yet. */
export const APPLY_WINDOW_BYTES = 16 * MiB;
/** Most bytes of these entries in one message, unless its first entry alone is larger. */
export const COMMITTED_MESSAGE_BYTES_MAX = 1 * MiB;
/**
 * Lowest limit that the log on disk may have: room for segments of 16 MiB, namely the current one, the next, and those
 * about to be removed.
 */
export const LOG_DISK_BYTES_MIN = 64 * MiB;
/** Size of the log's files, which is the unit in which it takes and frees disk space. */
export const LOG_SEGMENT_BYTES = 16 * MiB;
/**
 * Memory of the recent entries that consensus keeps for followers that keep up. For others they are read from
 * disk.
 */
export const LOG_CACHE_BYTES = 16 * MiB;
/** Size of that cache on a node without followers, which only the snapshotter uses. */
export const LOG_CACHE_ALONE_BYTES = 2 * MiB;
/** Memory of entries at which a segment of the archived log is closed; a single larger entry still goes in alone. */
export const SEGMENT_TARGET_BYTES = 8 * MiB;

/**
 * Approximate size of the table of keys that clients cache (CLIENT TRACKING). Above it, the oldest keys are reported as
 * changed.
 */
export const TRACKING_TABLE_BYTES_MAX = 256 * MiB;

/**
 * File descriptors that clients leave free if the system allows few: threads and pipes need about 35, the log 8, each
 * member 2, incoming peers and snapshotters some.
 */
export const DESCRIPTORS_KEPT = 128;

/** Largest size of all users' ACL rules together: every node keeps them in memory, and in each snapshot. */
export const USERS_RULES_BYTES_MAX = 16 * MiB;
/** Most keys in token-key-file: a token that names no key is tried with each. */
export const TOKEN_KEYS_MAX = 64;

/** Most connections to the HTTP port; another one replaces the one that has been idle for longest. */
export const HTTP_CONNECTIONS_MAX = 32;
/** Most further connections while none is idle. They only get the pages for machines, such as `/health`. */
export const HTTP_PROBES_MAX = 8;
/** Longest head of an HTTP request. */
export const HTTP_HEAD_BYTES_MAX = 8 * KiB;
/** Longest body of an HTTP request: the commands that the console sends. */
export const HTTP_BODY_BYTES_MAX = 1 * MiB;
/** Longest time for an HTTP request to arrive, from its first byte or from when the client connects. */
export const HTTP_REQUEST_MS_MAX = 5000;

/** Longest time from a connection to the TLS port to the end of its handshake. */
export const TLS_HANDSHAKE_MS_MAX = 10_000;
export const DATABASES_MAX = 1024;
/** Most arguments of one command, as in Redis. Their bytes are the real limit (`client-query-buffer-limit`). */
export const MULTIBULK_COUNT_MAX = 0x7fff_ffff;
/**
 * Most elements of a list or a stream, from machine version 13 on. Their count has 32 bits, and that of a stream
 * includes its groups, consumers, pending entries and receipts, of which memory holds fewer than 2^30.
 */
export const LIST_LENGTH_MAX = 3_000_000_000;
/** Highest id of a member: records and client ids have 16 bits for it. Ids are not used again. */
export const MEMBER_ID_MAX = 0xffff;
/** Longest inline command or multibulk header line, as in Redis (PROTO_INLINE_MAX_SIZE). */
export const INLINE_BYTES_MAX = 64 * KiB;
/** Default of `proto-max-bulk-len`, as in Redis; also the longest string value by default. */
export const BULK_BYTES_DEFAULT = 512 * MiB;

/** Reply length up to which `maxmemory-clients` refuses no reply, however low it is. */
export const REPLY_BYTES_MIN = 1 * GiB;
/**
 * Longest reply of a command, transaction or script, however much memory there is: all clients wait while it is
 * written.
 */
export const REPLY_BYTES_MAX = 2 * GiB;

assert(BULK_BYTES_DEFAULT < REPLY_BYTES_MIN, 'the longest string must be readable');
assert(RECORD_BYTES_MAX + 64 <= ENTRY_BYTES_MAX, 'the largest record must fit in an entry');
assert(BULK_BYTES_DEFAULT < RECORD_BYTES_MAX, 'the longest string must fit in a record');
assert(LOG_CACHE_BYTES >= INFLIGHT_BYTES_MAX, 'entries in flight to a follower must fit in the cache');
assert(
  HTTP_CONNECTIONS_MAX + HTTP_PROBES_MAX <= DESCRIPTORS_KEPT / 2,
  'HTTP connections must leave file descriptors for the log and the peers',
);
assert(PEER_CHUNK_BYTES_MAX <= PEER_MESSAGE_BYTES_MAX, 'a chunk must not be larger than a message');

/**
 * Most keys, and most bytes of commands, that all clients waiting in blocking commands may hold together, on every
 * node.
 */
export const WAITING_KEYS_MAX = 1_000_000;
export const WAITING_BYTES_MAX = 64 * MiB;
/** The same two limits in a cluster with very little memory (`waitingLimitsOf`). */
export const WAITING_KEYS_MIN = 100_000;
export const WAITING_BYTES_MIN = 8 * MiB;

/** Longest reply of a script, counting 16 bytes for each value, and longest error text; longer texts are cut off. */
export const SCRIPT_REPLY_BYTES_MAX = 512 * MiB;
export const SCRIPT_ERROR_BYTES_MAX = 64 * KiB;

/** Work of a record until its first write, in units of WorkBudget. */
export const RECORD_WORK_MAX = 25_000_000;

/** Longest time that commands wait for a slot that is closed, because it moves or its shard was restored. */
export const SLOT_WAIT_MS_MAX = 5000;

/** Longest id of HOLDFAST ONCE; a record has one byte for its length. */
export const ONCE_ID_BYTES_MAX = 255;
/** Upper bound of once-reply-bytes-max; a kept reply has two bytes for its length. */
export const ONCE_REPLY_BYTES_MAX = 0xffff;
/** Upper bound of once-bytes-max: half of what a snapshot's state file may have. */
export const ONCE_BYTES_MAX = 512 * MiB;

/** Most bytes of field names in one keyspace event, and of the expired fields that one write notes for its events. */
export const EVENT_FIELDS_BYTES_MAX = 32 * MiB;
/** Bytes that each such field counts besides its name. */
export const EVENT_FIELD_OVERHEAD_BYTES = 64;
