// Directives for the limits and encodings of values. All are replicated settings.
import { setting } from './config-kinds.ts';

export const encodingDirectives = {
  'proto-max-bulk-len': setting(
    'proto-max-bulk-len',
    'memory',
    'Maximum length of a string or argument. It must fit in one log record.',
  ),
  'hash-max-listpack-entries': setting(
    'hash-max-listpack-entries',
    'count',
    'Maximum fields of a hash in the listpack encoding.',
  ),
  'hash-max-listpack-value': setting(
    'hash-max-listpack-value',
    'memory',
    'Maximum bytes of a hash field or value in the listpack encoding.',
  ),
  'list-max-listpack-size': setting(
    'list-max-listpack-size',
    'count',
    'Maximum elements in a chunk of a list, or -1 to -5 for a size of 4, 8, 16, 32 or 64 KiB.',
  ),
  'list-compress-depth': setting(
    'list-compress-depth',
    'count',
    'Accepted for compatibility, and has no effect: lists are never compressed.',
  ),
  'set-max-intset-entries': setting(
    'set-max-intset-entries',
    'count',
    'Maximum members of a set in the intset encoding.',
  ),
  'set-max-listpack-entries': setting(
    'set-max-listpack-entries',
    'count',
    'Maximum members of a set in the listpack encoding.',
  ),
  'set-max-listpack-value': setting(
    'set-max-listpack-value',
    'count',
    'Maximum bytes of a member of a set in the listpack encoding.',
  ),
  'zset-max-listpack-entries': setting(
    'zset-max-listpack-entries',
    'count',
    'Maximum members of a sorted set in the listpack encoding.',
  ),
  'zset-max-listpack-value': setting(
    'zset-max-listpack-value',
    'memory',
    'Maximum bytes of a sorted set member in the listpack encoding.',
  ),
  'stream-node-max-bytes': setting('stream-node-max-bytes', 'memory', 'Maximum bytes of a stream node; 0: no limit.'),
  'stream-node-max-entries': setting(
    'stream-node-max-entries',
    'count',
    'Maximum entries of a stream node; 0: no limit.',
  ),
  'stream-idmp-duration': setting(
    'stream-idmp-duration',
    'count',
    'Seconds for which a new stream remembers an XADD with IDMP.',
  ),
  'stream-idmp-maxsize': setting(
    'stream-idmp-maxsize',
    'count',
    'Maximum XADDs with IDMP that a new stream remembers of each producer.',
  ),
  'hll-sparse-max-bytes': setting(
    'hll-sparse-max-bytes',
    'memory',
    'Maximum bytes of a HyperLogLog in the sparse encoding.',
  ),
};
