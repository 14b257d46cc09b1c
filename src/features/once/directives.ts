// Directives for HOLDFAST ONCE. All are replicated settings.
import { setting } from '../../server/config/config-kinds.ts';

export const onceDirectives = {
  'once-retention': setting(
    'once-retention',
    'count',
    'Seconds for which HOLDFAST ONCE remembers an id, from the time in the id. Older ids are refused.',
    'memory',
  ),
  'once-bytes-max': setting(
    'once-bytes-max',
    'memory',
    'Bytes of ids and replies above which HOLDFAST ONCE refuses new ids. They do not count towards maxmemory.',
    'memory',
  ),
  'once-reply-bytes-max': setting(
    'once-reply-bytes-max',
    'memory',
    'Longest reply that HOLDFAST ONCE keeps. After a longer one, a repeated command gets the error DONE.',
    'memory',
  ),
};
