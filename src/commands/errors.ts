// Error texts of Redis 7.0 and of Holdfast, for all commands.
import { MiB } from '../base/limits.ts';
import type { WaitingLimits } from '../base/memory-needs.ts';
import { DISKS_FULL, LOG_FULL } from '../base/refusals/frozen-link.ts';

export const Errors = {
  syntax: 'ERR syntax error',
  wrongType: 'WRONGTYPE Operation against a key holding the wrong kind of value',
  notInteger: 'ERR value is not an integer or out of range',
  notFloat: 'ERR value is not a valid float',
  hashNotInteger: 'ERR hash value is not an integer',
  hashNotFloat: 'ERR hash value is not a float',
  floatNanOrInfinity: 'ERR value is NaN or Infinity',
  outOfRange: 'ERR value is out of range',
  noSuchKey: 'ERR no such key',
  outOfRangeIndex: 'ERR index out of range',
  invalidDbIndex: 'ERR DB index is out of range',
  overflow: 'ERR increment or decrement would overflow',
  nanOrInfinity: 'ERR increment would produce NaN or Infinity',
  stringTooLong: 'ERR string exceeds maximum allowed size (proto-max-bulk-len)',
  offsetOutOfRange: 'ERR offset is out of range',
  sameObject: 'ERR source and destination objects are the same',
  noAuth: 'NOAUTH Authentication required.',
  loading: 'LOADING Holdfast is loading the dataset in memory',
  wrongPass: 'WRONGPASS invalid username-password pair or user is disabled.',
  noReplicas: 'NOREPLICAS Not enough good replicas to write.',
  oom: "OOM command not allowed when used memory > 'maxmemory'.",
  noRoomInTime: 'OOM command not allowed: no memory became free for it in time; try again',
  stepLacksRoom: 'OOM the next changes of the primary do not fit below the memory ceiling',
  segmentsFull:
    'OOM command not allowed: keys and values of up to 16 MiB fill three quarters of the 32 GiB that a node has for them; delete some',
  execAbort: 'EXECABORT Transaction discarded because of previous errors.',
  uncertain:
    'UNCERTAIN the write was appended to the log but this node lost contact with the majority: it may or may not have been applied',
  unblocked: 'UNBLOCKED client unblocked via CLIENT UNBLOCK',
  waitRefused: 'REFUSED this command waited, and ended the nodes that were to answer it: nothing was taken',
  waitForbidden: 'NOPERM this user has lost the right to the command while it was blocked: nothing was taken',
  waitDemoted: 'UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)',
  logFull: LOG_FULL,
  disksFull: DISKS_FULL,
  stopping: 'CLUSTERDOWN this node is stopping: the command was not applied',
  behind: 'CLUSTERDOWN this node is behind its leader; the command was not applied',
  clusterDown: 'CLUSTERDOWN no leader with a majority is known to this node; the command was not applied',
  watchLost:
    'TRYAGAIN this node has loaded newer data since the WATCH, and cannot tell whether the keys changed; the transaction has not run',
  watchBusy: 'TRYAGAIN other writes kept the watched keys from being checked; the transaction has not run',
  unreadReplies: 'ERR too many replies of this connection are unsent: read them, and send the command again',
  skipped:
    'CLUSTERDOWN this node has skipped to a snapshot that may hold later writes of this connection; the command was not applied',
} as const;

/** True if the error leaves open whether its write was applied. */
export const isUncertainError = (error: string | undefined): boolean => error?.startsWith('UNCERTAIN ') === true;

const PASSING_CODES: readonly string[] = ['CLUSTERDOWN', 'LOADING', 'MISCONF', 'TRYAGAIN', 'UNCERTAIN'];

/**
 * Returns whether another node, or a later try, may not give this error. `otherCodes` pass too, for this caller. The
 * command may have run, so it must be safe to send again.
 */
export const isPassingError = (error: string, otherCodes: readonly string[]): boolean =>
  [...PASSING_CODES, ...otherCodes].some((code) => error.startsWith(`${code} `));

export const wrongArity = (name: string): string => `ERR wrong number of arguments for '${name}' command`;
export const longKey = (bytes: number, bytesMax: number): string =>
  `ERR a key of ${bytes} bytes is longer than the ${bytesMax} that one may have`;
export const oversizedError = (what: 'command' | 'transaction', bytes: number, bytesMax: number): string =>
  `OOM too much input at once: the ${what} has ${bytes} bytes or more, and this node has memory for ${bytesMax}; send less, delete data, or give the node more memory`;
export const invalidExpire = (name: string): string => `ERR invalid expire time in '${name}' command`;
export const lateExpire = (name: string, lastMs: number): string =>
  `ERR invalid expire time in '${name}' command: the last moment that a key can expire at is ${lastMs} ms`;
export const longPair = (bytes: number, bytesMax: number): string =>
  `ERR a field and its value of ${bytes} bytes together are longer than the ${bytesMax} that they may have`;
export const unknownSubcommand = (sub: string, command: string): string =>
  `ERR unknown subcommand '${sub.slice(0, 128)}'. Try ${command.toUpperCase()} HELP.`;

export const tooManyWaitError = ({ keys, bytes }: WaitingLimits): string =>
  `ERR blocking commands wait for more than ${keys} keys in all, or hold more than ${bytes / MiB} MiB: ask again later`;
