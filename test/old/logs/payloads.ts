import { modulePayload } from '../../lib/module-values.ts';
import { COMPACT_HASH, datedValkeyHash, listpackOf, sealed, stringOf } from '../../lib/payloads.ts';
import type { LogWriter, OldLog } from '../log.ts';

const SOURCE = "#!lua name=l\nredis.register_function('f', function() end)";
const LIBRARY = `\xf5${String.fromCharCode(SOURCE.length)}${SOURCE}`;
const AMBIGUOUS_TEXT = 'x'.repeat(16_378);

/** Stream in the type of Redis 7.0, with a note that its consumer was active a second before it was last seen. */
const NOTED_STREAM = atob(
  'EwEQAAAAAAAAAAEAAAAAAAAAAB0dAAAACgABAQABAQGBZgIAAQIBAAEAAYF2AgQB/wEBAAEAAAABAQFnAQABAQAAAAAAAAABAAAAAAAAAACoTOXPiwEA' +
    'AAEBAWOQUOXPiwEAAAEAAAAAAAAAAQAAAAAAAAAA+g1ob2xkZmFzdC1ub3RlEAAAAAAAAAAAqUzlz4sBAAA=',
);
/** The same stream in the type of Redis 8.8, after XNACK s g FATAL IDS 1 1 and XADD s IDMP p i * f v. */
const RELEASED_STREAM = atob(
  'GwEQAAAAAAAAAAEAAAAAAAAAADAwAAAADwACAQABAQGBZgIAAQIBAAEAAYF2AgQBAgH0X1jlz4sBAAAJAAGBdgIEAf8CgQAAAYvP5VhgAAEAAAACAQFn' +
    'AQABAQAAAAAAAAABAAAAAAAAAAAAAAAAAAAAAIF//////////wEBY5BQ5c+LAQAAqEzlz4sBAAAAAQAAAAAAAAABAAAAAAAAAABAZEBkAQFwAQFpgQAA' +
    'AYvP5VhgAAEA',
);

const restore = (log: LogWriter, value: string, version: number): string =>
  log.run('RESTORE', 'k', 0, sealed(value, version), 'REPLACE');

/** Returns a sorted set in the form of a tree. The first member has the score −0, and the others 1. */
function zsetOf(members: readonly string[]): string {
  const scoreOf = (i: number): string => Buffer.from(Float64Array.of(i === 0 ? -0 : 1).buffer).toString('latin1');
  const pairs = members.map((member, i) => stringOf(Buffer.from(member)) + scoreOf(i));
  return `\x05${String.fromCharCode(0x40, members.length)}${pairs.join('')}`;
}

export const LOGS: readonly OldLog[] = [
  {
    name: 'versions of RDB',
    pins: ['restoreRefusesRdb14', 'restoreRefusesRdb15And81', 'restoreRefusesRdb16And17'],
    write(log) {
      for (const version of [9, 13, 14, 15, 16, 17, 18, 79, 80, 81, 82]) {
        restore(log, '\x00\x01a', version);
        log.run('FUNCTION', 'RESTORE', sealed(LIBRARY, version), 'FLUSH');
      }
    },
  },
  {
    name: 'types of values',
    pins: ['restoreRefusesStreamsAndFieldDeadlines', 'restoreLacksOtherModuleIds', 'restoreNamesNoTypeOfRedis812'],
    write(log) {
      restore(log, NOTED_STREAM, 10);
      restore(log, datedValkeyHash(4e12), 80);
      restore(log, COMPACT_HASH, 15);
      restore(log, '\x21\x03\x03abc', 13);
      log.run('RESTORE', 'json', 0, Buffer.from(modulePayload('ReJSON-RL', 4, ['\x01']), 'latin1'));
    },
  },
  {
    name: 'state of streams that Redis 7.0 lacks',
    pins: ['restoreDropsProducers', 'releasedEntriesGetConsumer', 'consumersLackActiveTime', 'deliveriesHave48Bits'],
    write(log) {
      restore(log, NOTED_STREAM, 10);
      log.call('XINFO', 'CONSUMERS', 'k', 'g');
      restore(log, RELEASED_STREAM, 10);
      log.call('XINFO', 'CONSUMERS', 'k', 'g');
      log.call('XPENDING', 'k', 'g', '-', '+', 1);
      log.run('EVAL', "return {unpack(redis.call('XINFO', 'STREAM', 'k'), 15, 22)}", 0);
    },
  },
  {
    name: 'forms and scores of sorted sets',
    pins: ['restoreReformsCopiedZsets', 'restoreLosesMinusZeros'],
    write(log) {
      const many = Array.from({ length: 200 }, (_, i) => `m${i}`);
      for (const others of [many, ['long'.repeat(20)]]) {
        restore(log, zsetOf(['a', ...others]), 10);
        log.call('ZSCORE', 'k', 'a');
      }
      log.exec([
        ['HOLDFAST', 'IMPORTED'],
        ['RESTORE', 'copy', 0, sealed(zsetOf(['a']), 10)],
        ['OBJECT', 'ENCODING', 'copy'],
      ]);
    },
  },
  {
    name: 'the two forms of a backlen',
    pins: ['restoreRefusesShortBacklens', 'dumpIsStoredForm'],
    write(log) {
      const packed = (form: 'long' | 'short', ...texts: string[]): string => stringOf(listpackOf(texts, form));
      restore(log, `\x1d\0${packed('short', 'f')}${packed('short', '0', AMBIGUOUS_TEXT)}`, 15);
      for (const form of ['short', 'long'] as const) restore(log, `\x12\x01\x02${packed(form, AMBIGUOUS_TEXT)}`, 10);
      log.call('DUMP', 'k');
      log.exec([['DUMP', 'k']], { id: `${log.timeMs}-a` });
    },
  },
];
