// A cut-over notices every change of the source by its counters, and takes reads and expiry for none.
import { expect, test } from 'vitest';
import { changeBetween, type Info, missingCounter } from '../../../../src/cli/migration/scan/source-changes.ts';

const BEFORE = {
  run_id: 'a',
  role: 'master',
  evicted_keys: '0',
  rdb_changes_since_last_save: '10',
  rdb_last_save_time: '100',
  cmdstat_info: 'calls=5,usec=1',
  cmdstat_set: 'calls=3,usec=1,rejected_calls=0',
};
const SAVED = { rdb_last_save_time: '200', rdb_changes_since_last_save: '0' };
const COUNTED = { rdb_changes_since_last_save: '11' };
const infoOf = (fields: Record<string, string>): Info => new Map(Object.entries(fields));
const called = (name: string): Record<string, string> => ({ [`cmdstat_${name}`]: 'calls=4,usec=1' });

test.each<[string, Record<string, string>, string | undefined]>([
  ['reads and expiry', { ...called('get'), ...called('dump'), expired_keys: '7' }, undefined],
  ['a write that was refused', { cmdstat_set: 'calls=3,usec=1,rejected_calls=9' }, undefined],
  [
    'scripts and transactions that only read',
    { ...called('evalsha'), ...called('exec'), ...called('fcall') },
    undefined,
  ],
  ['PUBLISH', called('publish'), undefined],
  ['a snapshot', SAVED, undefined],
  ['SORT without STORE', called('sort'), undefined],
  ['PFCOUNT that caches its result', { ...called('pfcount'), ...COUNTED }, undefined],
  ['an unknown command that changes nothing', called('mod.get'), undefined],
  ['a write', { ...called('set'), ...COUNTED }, 'has run SET'],
  ['a write that a snapshot hides', { ...called('xack'), ...SAVED }, 'has run XACK'],
  ['a new library', called('function|load'), 'has run FUNCTION LOAD'],
  ['SORT with STORE', { ...called('sort'), ...COUNTED }, 'has counted a change'],
  ['an unknown command before a snapshot', { ...called('mod.set'), ...SAVED }, 'has run MOD.SET, which may write'],
  ['XGROUP of Redis 6 before a snapshot', { ...called('xgroup'), ...SAVED }, 'has run XGROUP, which may write'],
  ['an eviction', { evicted_keys: '1' }, 'has evicted keys'],
  ['a restart', { run_id: 'b' }, 'has restarted or failed over'],
  ['CONFIG RESETSTAT', { cmdstat_info: 'calls=1' }, 'has reset its statistics, which may hide a write'],
])('%s', (_, fields, change) => {
  expect(changeBetween(infoOf(BEFORE), infoOf({ ...BEFORE, cmdstat_info: 'calls=6', ...fields }))).toBe(change);
});

const rose = (changes: number): Record<string, string> => ({ rdb_changes_since_last_save: String(10 + changes) });
const once = (name: string): Record<string, string> => ({ [`cmdstat_${name}`]: 'calls=1,usec=1' });

test.each<[string, Record<string, string>, Record<string, number>, string | undefined]>([
  ['one SET', { ...called('set'), ...rose(1) }, { set: 1 }, undefined],
  ['SET with a TTL', { ...called('set'), ...rose(1) }, { set: 1, expire: 1 }, undefined],
  ['SETEX and INCR', { ...once('setex'), ...once('incr'), ...rose(2) }, { set: 1, expire: 1, incrby: 1 }, undefined],
  ['one SET before a snapshot', { ...called('set'), ...SAVED }, { set: 1 }, undefined],
  ['a SET more than were notified', { cmdstat_set: 'calls=5', ...rose(2) }, { set: 1 }, 'has run SET'],
  [
    'XACK beside SET with a TTL',
    { ...called('set'), ...once('xack'), ...rose(2) },
    { set: 1, expire: 1 },
    'has run XACK',
  ],
  [
    'an unknown write beside SET',
    { ...called('set'), ...once('mod.set'), ...rose(2) },
    { set: 1, expire: 1 },
    'has counted a change',
  ],
  ['an event that is named as a property', { ...called('set'), ...rose(1) }, { constructor: 1 }, 'has run SET'],
])('with ignored keys, %s', (_, fields, notified, change) => {
  const after = infoOf({ ...BEFORE, cmdstat_info: 'calls=6', ...fields });
  expect(changeBetween(infoOf(BEFORE), after, new Map(Object.entries(notified)))).toBe(change);
});

test('a server without statistics of commands is unfit', () => {
  const { cmdstat_info: _info, ...rest } = BEFORE;
  expect([missingCounter(infoOf(BEFORE)), missingCounter(infoOf(rest))]).toEqual([undefined, 'cmdstat_info']);
});

const expired = (keys: number, fields = 0): Record<string, string> => ({
  expired_keys: String(keys),
  expired_fields: String(fields),
});

test.each<[string, Record<string, string>, Record<string, number>, string | undefined]>([
  ['keys that expire', { ...expired(5), ...rose(5) }, {}, undefined],
  [
    'keys that reads find expired, which are not counted',
    { ...expired(5), ...rose(2), ...called('dump') },
    {},
    undefined,
  ],
  ['fields that expire', { ...expired(1, 3), ...rose(4) }, {}, undefined],
  ['the last fields of a hash, which count once', { ...expired(0, 3), ...rose(1) }, {}, undefined],
  ['SORT while no expiry is counted', { ...expired(5), ...called('sort') }, {}, undefined],
  ['an ignored SET beside expiry', { ...expired(5), ...rose(6), ...called('set') }, { set: 1 }, undefined],
  ['a change more than expiry explains', { ...expired(2, 2), ...rose(5) }, {}, 'has counted a change'],
  [
    'the same beside an ignored SET',
    { ...expired(5), ...rose(7), ...called('set') },
    { set: 1 },
    'has counted a change',
  ],
  ['an EXPIRE that deletes its key', { ...expired(1), ...rose(1), ...once('expire') }, {}, 'has run EXPIRE'],
  ['SORT that may have stored', { ...expired(5), ...rose(3), ...called('sort') }, {}, 'has run SORT, which may write'],
  ['an unknown command', { ...expired(5), ...rose(5), ...once('mod.set') }, {}, 'has run MOD.SET, which may write'],
])('Valkey 9.2, with %s', (_, fields, notified, change) => {
  const before = { ...BEFORE, ...expired(0), valkey_version: '9.2.0' };
  const after = infoOf({ ...before, cmdstat_info: 'calls=6', ...fields });
  expect(changeBetween(infoOf(before), after, new Map(Object.entries(notified)))).toBe(change);
});

test.each<[Record<string, string>, string | undefined]>([
  [{ redis_version: '9.2.0' }, 'has counted a change'],
  [{ valkey_version: '9.1.5' }, 'has counted a change'],
  [{ valkey_version: '9.10.0' }, undefined],
  [{ valkey_version: '10.0.0' }, undefined],
])('expiry explains a change only where it is counted: %j', (release, change) => {
  const before = { ...BEFORE, ...expired(0), ...release };
  const after = infoOf({ ...before, cmdstat_info: 'calls=6', ...expired(1), ...COUNTED });
  expect(changeBetween(infoOf(before), after)).toBe(change);
});
