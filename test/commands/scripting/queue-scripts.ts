// The scripts by which two libraries move due jobs, with the commands that they call and in their order.
import type { Harness } from '../harness.ts';

/** Bull's updateDelaySet. A job with a priority goes before the first waiting one that has the same. */
const BULL = `
  local jobs = redis.call('ZRANGEBYSCORE', 'delayed', 0, '+inf', 'LIMIT', 0, 1000)
  if #jobs > 0 then redis.call('ZREM', 'delayed', unpack(jobs)) end
  for _, id in ipairs(jobs) do
    redis.call('ZADD', 'priority', 1, id)
    local count = redis.call('ZCOUNT', 'priority', 0, 1)
    local pivot = redis.call('LINDEX', 'wait', redis.call('LLEN', 'wait') - (count - 1))
    if pivot then redis.call('LINSERT', 'wait', 'BEFORE', pivot, id) else redis.call('RPUSH', 'wait', id) end
    redis.call('HSET', 'job:' .. id, 'delay', 0)
  end
  return #jobs`;

/** The transfer task of Redisson's delayed queue. */
const REDISSON = `
  local due = redis.call('ZRANGEBYSCORE', 'timeouts', 0, '+inf', 'LIMIT', 0, 100)
  for _, message in ipairs(due) do
    local _, value = struct.unpack('Bc0Lc0', message)
    redis.call('RPUSH', 'target', value)
    redis.call('LREM', 'queue', 1, message)
  end
  if #due > 0 then redis.call('ZREM', 'timeouts', unpack(due)) end
  return #due`;

const BATCH = 10_000;

function push(node: Harness, key: string, count: number, elementOf: (i: number) => string | number): void {
  for (let from = 0; from < count; from += BATCH)
    node.runList([
      'RPUSH',
      key,
      ...Array.from({ length: Math.min(BATCH, count - from) }, (_, i) => elementOf(from + i)),
    ]);
}

/** Runs a script so many times. Returns its errors. */
const errorsOf = (node: Harness, script: string, times: number): unknown[] =>
  Array.from({ length: times }, () => node.run('EVAL', script, 0)).filter((reply) => typeof reply !== 'number');

export function moveBullJobs(node: Harness, waiting: number, delayed: number): object {
  push(node, 'wait', waiting, (i) => waiting - i);
  node.runList(['ZADD', 'delayed', ...Array.from({ length: delayed }, (_, i) => [i, waiting + 1 + i]).flat()]);
  const errors = errorsOf(node, BULL, Math.ceil(delayed / 1000));
  return { errors, waiting: node.run('LLEN', 'wait'), delayed: node.run('ZCARD', 'delayed') };
}

/** Returns a message as Redisson packs it: a random id of eight bytes, and the value, each behind its length. */
function messageOf(i: number): string {
  const id = (Math.imul(i, 0x9e3779b1) >>> 0).toString(16).padStart(8, '0');
  return `\x08${id}\x08\0\0\0\0\0\0\0${String(i).padStart(8, '0')}`;
}

/**
 * `end`: of the queue, at which the due messages lie. Those with a short delay behind many with a long one are last.
 */
export function moveRedissonMessages(node: Harness, messages: number, end: 'head' | 'tail'): object {
  push(node, 'queue', messages, messageOf);
  const first = end === 'head' ? 0 : messages - 100;
  node.runList(['ZADD', 'timeouts', ...Array.from({ length: 100 }, (_, i) => [i, messageOf(first + i)]).flat()]);
  const errors = errorsOf(node, REDISSON, 2);
  return { errors, delivered: node.run('LLEN', 'target'), left: node.run('LLEN', 'queue') };
}
