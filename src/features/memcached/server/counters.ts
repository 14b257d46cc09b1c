// Counters of `stats`, under memcached's names. They count the requests of this node's clients.
import { Status } from '../machine/outcomes.ts';
import { FAILED } from './outcome.ts';
import type { RequestKind } from './request.ts';

export class Counters {
  total_connections = 0;
  cmd_get = 0;
  cmd_set = 0;
  cmd_flush = 0;
  cmd_touch = 0;
  get_hits = 0;
  get_misses = 0;
  delete_misses = 0;
  delete_hits = 0;
  incr_misses = 0;
  incr_hits = 0;
  decr_misses = 0;
  decr_hits = 0;
  cas_misses = 0;
  cas_hits = 0;
  cas_badval = 0;
  touch_hits = 0;
  touch_misses = 0;
  auth_cmds = 0;
  auth_errors = 0;
  bytes_read = 0;
  bytes_written = 0;
  total_items = 0;
}

export function countRequest(counters: Counters, kind: RequestKind, status: string): void {
  const hit = status === Status.ok ? 1 : 0;
  const miss = status === Status.notFound ? 1 : 0;
  switch (kind) {
    case 'get':
      counters.cmd_get++;
      counters.get_hits += hit;
      counters.get_misses += miss;
      return;
    case 'set':
    case 'cas':
      counters.cmd_set++;
      counters.total_items += hit;
      if (kind === 'set') return;
      if (status === Status.exists) counters.cas_badval++;
      break;
    case 'touch':
      counters.cmd_touch++;
      break;
    case 'flush':
      counters.cmd_flush++;
      return;
    case 'auth':
      counters.auth_cmds++;
      if (status === FAILED) counters.auth_errors++;
      return;
    case 'none':
      return;
    case 'incr':
    case 'decr':
    case 'delete':
      break;
  }
  counters[`${kind}_hits`] += hit;
  counters[`${kind}_misses`] += miss;
}
