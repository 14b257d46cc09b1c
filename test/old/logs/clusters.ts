import { LINK_USER } from '../../../src/commands/acl/users.ts';
import { commandFrame } from '../../../src/resp/frame.ts';
import { type Command, type LogWriter, type OldLog, START_MS } from '../log.ts';

/** First version with shards and standbys. */
const FIRST = 6;

const own = (log: LogWriter, ...args: Command): string => log.command(['HOLDFAST', ...args], { session: 0 });
const linked = (log: LogWriter, ...args: Command): string =>
  log.command(['HOLDFAST', ...args], { user: LINK_USER.number });

/** Returns a log that has no entries at the versions before FIRST. */
const logOf = (name: string, pins: OldLog['pins'], write: OldLog['write']): OldLog => ({
  name,
  pins,
  write: (log) => (log.version < FIRST ? undefined : write(log)),
});

/** Returns a log of shard a, which has the slots of the keys "b" (3300) and "c" (7365), but not that of "a" (15495). */
const ofShard = (name: string, pins: OldLog['pins'], write: OldLog['write']): OldLog =>
  logOf(name, pins, (log) => {
    own(log, 'HANDOVER', 'SHARD', 'a', '0-8191');
    write(log);
  });

const PRIMARY = { id: 'primary', addresses: ['there:6379'], isTls: false, learns: true };

const ids = { hashKey: '05'.repeat(16), forgottenBeforeMs: 0, allBeforeMs: 0 };

/** Applies the step that follows `steps` earlier ones. */
const step = (log: LogWriter, steps: number, change: object, ...commands: Command[]): string =>
  log.exec([['HOLDFAST', 'STEP', steps, JSON.stringify(change)], ...commands], { session: 0 });

const page = (index: number, more: object = {}): object => ({
  kind: 'page',
  head: { position: { index, record: 0, cluster: PRIMARY.id }, epoch: 0, asOfMs: START_MS, behindEntries: 0, ...more },
});

/** Returns a log of a standby that has a whole copy after three steps. */
const ofStandby = (name: string, pins: OldLog['pins'], write: OldLog['write']): OldLog =>
  logOf(name, pins, (log) => {
    own(log, 'STEP', 'FOLLOW', JSON.stringify({ ...PRIMARY, machineVersion: FIRST }));
    step(log, 1, { kind: 'copy' });
    step(log, 2, page(5), ['SET', 'k', 'v']);
    write(log);
  });

/** Returns an RDB file without a checksum, whose fields are in hex. */
const rdbOf = (...fields: string[]): Buffer =>
  Buffer.concat([Buffer.from('REDIS0009'), Buffer.from(`${fields.join('')}ff${'00'.repeat(8)}`, 'hex')]);

const text = (hex: string): string => (hex.length / 2).toString(16).padStart(2, '0') + hex;
const hexOf = (ascii: string): string => Buffer.from(ascii).toString('hex');

export const LOGS: readonly OldLog[] = [
  ofShard('a move with a memcached item and a value in parts', ['moveDropsItemTrailers', 'moveTakesNoParts'], (log) => {
    const address = ['a', 'b', 1];
    linked(log, 'HANDOVER', 'TAKE', ...address, '15495', START_MS);
    const item = `00${text(hexOf('a'))}${text(hexOf('v'))}`;
    const trailer = `fa${text(hexOf('holdfast-item'))}${text(`07000000${'01'.padEnd(16, '0')}${hexOf('a')}`)}`;
    linked(log, 'RECEIVE', ...address, 1, 'KEYS', 0, rdbOf(item, trailer));
    linked(log, 'RECEIVE', ...address, 2, 'LARGE', 0, commandFrame(['SET', '{a}large', 'v']), 0, rdbOf());
    linked(log, 'RECEIVE', ...address, 3, 'INSTALL');
    linked(log, 'HANDOVER', 'OPEN', ...address, 3, START_MS, 0);
  }),
  ofShard('the verdict on an opened attempt after a later refusal', ['verdictForgetsOpened'], (log) => {
    linked(log, 'HANDOVER', 'TAKE', 'a', 'b', 1, '15495', START_MS);
    linked(log, 'HANDOVER', 'OPEN', 'a', 'b', 1, 0, START_MS, 0);
    for (const attempt of [2, 1]) linked(log, 'HANDOVER', 'REFUSE', 'a', 'b', attempt);
  }),
  ofShard('the roster of a shard, and its fence', ['shardHasNoRoster'], (log) => {
    own(log, 'HANDOVER', 'IDENTIFY', 'one');
    own(log, 'HANDOVER', 'LEARN', JSON.stringify([{ name: 'b', ids: ['two'] }]));
    linked(log, 'HANDOVER', 'REFUSE', 'a', 'b', 1);
    linked(log, 'HANDOVER', 'REFUSE', 'a@one', 'b@two', 2);
    linked(log, 'HANDOVER', 'FENCE', 'a', 'one', 'next');
    log.run('SET', 'b', 'v');
  }),
  ofShard('two orders to move slots', ['movesDoNotQueue'], (log) => {
    log.run('HOLDFAST', 'MOVESLOTS', 'b', '0-9');
    log.run('HOLDFAST', 'MOVESLOTS', 'c', '10-19');
  }),
  ofShard('a flush beside claimed slots, and their withdrawal', ['flushTakesClosedSlots', 'claimsAreFinal'], (log) => {
    log.run('SET', 'b', 'v');
    log.run('HOLDFAST', 'TAKESLOTS', '9000');
    log.run('FLUSHALL');
    log.call('FLUSHDB');
    log.run('HOLDFAST', 'TAKESLOTS', 'CANCEL');
  }),
  ofShard("an import's transaction with two slots", ['importKeepsToOneSlot'], (log) => {
    log.exec([
      ['HOLDFAST', 'IMPORTED'],
      ['SET', 'b', 'v'],
      ['SET', 'c', 'v'],
    ]);
  }),
  ofShard("another shard's origin and definition", ['shardTakesNoOrigin', 'shardTakesNoDefinitions'], (log) => {
    own(log, 'SHARDTAKE', 'origin', 'b', 0, START_MS, 'TAKEN');
    own(log, 'SHARDTAKE', 'definition', 'unknown', 0, START_MS, 'text');
  }),
  ofShard('a shard that gets a standby', ['shardsDoNotPair'], (log) => {
    own(log, 'HANDOVER', 'IDENTIFY', 'one');
    log.run('HOLDFAST', 'LINK', 'JOIN', 'standby', 'PLAIN', 'there:6379');
    log.run('HOLDFAST', 'MOVESLOTS', 'b', '0-9');
    own(log, 'HANDOVER', 'SWEEP');
  }),
  ofShard('a shard that follows a primary', ['standbyTakesShardItems', 'standbyKeepsToOneSlot'], (log) => {
    own(log, 'HANDOVER', 'IDENTIFY', 'one');
    // One of the two is refused at each version.
    for (const isShard of [true, undefined]) own(log, 'STEP', 'FOLLOW', JSON.stringify({ ...PRIMARY, isShard }));
    step(log, 1, page(5), ['SET', 'b', 'v'], ['SET', 'c', 'v']);
    own(log, 'SHARDTAKE', 'setting', 'maxmemory', 0, START_MS, '1000000');
  }),
  ofStandby('ids of HOLDFAST ONCE after a promotion', ['standbyGetsNoIds'], (log) => {
    step(log, 3, page(6, { ids }), ['HOLDFAST', 'STEP', 'IDS', 'WHOLE', 0]);
    step(log, 4, page(7, { ids }));
    log.run('HOLDFAST', 'PROMOTE', 'FORCE', 'INCOMPLETE');
    log.command(['INCR', 'n'], { id: `${START_MS - 1000}-a` });
  }),
  ofStandby('ids of HOLDFAST ONCE after an upgrade and a promotion', ['standbyGetsNoIds'], (log) => {
    step(log, 3, page(6, { ids }));
    log.raise(17);
    log.run('HOLDFAST', 'PROMOTE', 'FORCE');
    log.command(['INCR', 'n'], { id: `${START_MS + 1000}-a` });
  }),
  ofStandby('a new copy in place of whole data', ['standbyForgetsLastWhole'], (log) => {
    step(log, 3, { kind: 'copy' }, ['FLUSHALL']);
  }),
  ofStandby('an order to follow the same primary anew', ['standbyOwesNoCopy'], (log) => {
    own(log, 'STEP', 'FOLLOW', JSON.stringify(PRIMARY), 'FLUSH');
  }),
  ofStandby('a primary that reports a later version', ['standbyOwesNoCopy'], (log) => {
    step(log, 3, { kind: 'primary', primary: { ...PRIMARY, machineVersion: FIRST + 1 } });
  }),
  ofStandby('a switchover to a replaced primary', ['switchoverKeepsFencing'], (log) => {
    log.run('HOLDFAST', 'PROMOTE', 'FORCE');
    log.run('HOLDFAST', 'LINK', 'YIELD', PRIMARY.id, 'PLAIN', 'there:6379', 1, START_MS);
    log.run('HOLDFAST', 'LINK', 'FORGET', PRIMARY.id);
  }),
  ofStandby("a primary's definitions", ['standbyTakesNoDefinitions'], (log) => {
    step(log, 3, page(6), ['HOLDFAST', 'STEP', 'DEFINITIONS', 'unknown', 'text']);
  }),
  ofStandby("a primary's TIME", ['standbyIgnoresPrimaryTime'], (log) => {
    step(log, 3, page(6, { timeUs: (START_MS + 5) * 1000 }));
    log.run('HOLDFAST', 'PROMOTE', 'FORCE');
    log.call('TIME');
  }),
];
