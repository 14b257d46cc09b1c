import { parseNotificationClasses } from '../../../src/base/notification-classes.ts';
import type { SettingList } from '../../../src/base/replicated-settings.ts';
import { CEILING } from '../../../src/commands/growth/room.ts';
import { HELD_WATCH, putSettings, type RecordBuilder, RecordKind } from '../../../src/engine/machine/record-codec.ts';
import { putGrant } from '../../../src/engine/machine/room-records.ts';
import { resp } from '../../snapshots/log-model.ts';
import { type Command, type LogWriter, type OldLog, START_MS } from '../log.ts';

const OWN = { session: 0 };
const LEADER = { origin: { node: 0, boot: 0 }, session: 0 };

function putKey(builder: RecordBuilder, name: string): void {
  builder.uint32(name.length);
  builder.put(Buffer.from(name), 0, name.length);
}

/** Applies the leader's record for a key that it has seen expired. */
function expire(log: LogWriter, name: string, deadlineMs: number): void {
  const fill = (builder: RecordBuilder): void => {
    builder.uint53(log.timeMs);
    builder.uint32(1);
    builder.uint53(deadlineMs);
    putKey(builder, name);
  };
  log.record(`expire ${name}`, RecordKind.expire, fill, LEADER);
}

function evict(log: LogWriter, name: string): void {
  const fill = (builder: RecordBuilder): void => {
    builder.uint32(1);
    putKey(builder, name);
  };
  log.record(`evict ${name}`, RecordKind.evict, fill, LEADER);
}

/** Reads a key's version now, and returns a function that applies an EXEC which has watched the key since. */
function watch(log: LogWriter, name: string, watchedAt = log.machine.appliedIndex): (sequence?: number) => void {
  const version = log.machine.keyspace.version(0, Buffer.from(name), 0, name.length, log.timeMs);
  const fill = (builder: RecordBuilder): void => {
    const command = resp(['INCR', 'sold']);
    builder.uint53(watchedAt);
    builder.uint32(1);
    builder.uint32(1);
    builder.uint16(0);
    builder.uint53(version);
    putKey(builder, name);
    builder.put(command, 0, command.length);
  };
  return (sequence = 1) => void log.record(`EXEC that watches ${name}`, RecordKind.exec, fill, { sequence });
}

/** Wakes a waiting client with a list that has expired, and shows whether the list is still there. */
function wakeWithExpiredKey(log: LogWriter): void {
  log.command(['RPUSH', 'jobs', 'a'], { db: 1 });
  log.command(['PEXPIRE', 'jobs', 10], { db: 1 });
  log.command(['BLPOP', 'jobs', 0], { session: 2 });
  log.timeMs += 100;
  log.run('SWAPDB', 0, 1);
}

/** Every replicated setting, each with a value other than its default. */
const SETTINGS: SettingList = [
  ['proto-max-bulk-len', 2 ** 21],
  ['hash-max-listpack-entries', 4],
  ['hash-max-listpack-value', 5],
  ['list-max-listpack-size', -1],
  ['list-compress-depth', 1],
  ['set-max-intset-entries', 6],
  ['zset-max-listpack-entries', 7],
  ['zset-max-listpack-value', 8],
  ['stream-node-max-bytes', 900],
  ['stream-node-max-entries', 10],
  ['hll-sparse-max-bytes', 11],
  ['maxmemory', 2 ** 30],
  ['maxmemory-policy', 1],
  ['maxmemory-samples', 12],
  ['script-steps-max', 13_000],
  ['script-bytes-max', 2 ** 22],
  ['notify-keyspace-events', parseNotificationClasses('KEg')!],
  ['stream-idmp-duration', 14],
  ['stream-idmp-maxsize', 15],
  ['once-retention', 16],
  ['once-bytes-max', 17_000],
  ['once-reply-bytes-max', 18],
  ['reply-forms', 1],
  ['set-max-listpack-entries', 19],
  ['set-max-listpack-value', 20],
  ['script-bytes-ceiling', 2 ** 23],
  ['search-approximate', 1],
  ['admin-scope', 1],
  ['reliable-pops', 'jobs:*'],
];
const NEWER_CLASSES: SettingList = [['notify-keyspace-events', parseNotificationClasses('KEgoS')!]];

/** Adds a setting's value to the recording. */
function show(log: LogWriter, name: string): void {
  const value: unknown = Reflect.get(log.machine.settings, name);
  log.steps.push({ label: `value of ${name}`, outcome: JSON.stringify(value), state: log.steps.at(-1)?.state ?? '' });
}

const WRITES: readonly Command[] = `
  SET greeting hello EX 1000
  APPEND greeting ,world
  SETRANGE greeting 3 p!
  MSET a 1 b 2.5
  INCRBY a 41
  INCRBYFLOAT b 0.1
  GETSET c three
  SET brief gone PX 5
  COPY greeting copy REPLACE
  RENAME c renamed
  MOVE renamed 1
  SETBIT bits 100 1
  BITFIELD bits INCRBY u8 8 200
  BITOP XOR mixed bits greeting
  PFADD visitors ann bob cy
  PFMERGE all visitors
  HSET user name ann age 30 city oslo
  HINCRBY user age 1
  HDEL user city
  HEXPIRE user 1000 FIELDS 1 name
  RPUSH list a b c d e
  LINSERT list BEFORE c x
  LMOVE list other LEFT RIGHT
  LTRIM list 0 6
  BRPOP list 0
  SADD numbers 5 3 8 1 9
  SADD words one two three four
  SPOP words
  SUNIONSTORE both numbers words
  SORT numbers DESC STORE sorted
  ZADD scores 1 ann 2.5 bob -3 cy
  ZINCRBY scores 0.25 ann
  ZUNIONSTORE doubled 2 scores scores
  ZPOPMIN scores
  GEOADD places 13.36 38.11 palermo 15.08 37.5 catania
  GEOSEARCHSTORE near places FROMLONLAT 15 37 BYRADIUS 100 km STOREDIST
  XADD events * kind a
  XADD events MAXLEN 3 * kind b
  XGROUP CREATE events workers 0
  XREADGROUP GROUP workers ann COUNT 1 STREAMS events >
  XAUTOCLAIM events workers bob 0 0
  EVAL return(redis.call('INCR',KEYS[1])) 1 a
  ACL SETUSER reader on nopass ~* +get
  BF.MADD seen ann bob
  MEMCACHED STORE item value F7
  JSON.SET doc $ {"tags":["a"],"n":1}
  JSON.ARRAPPEND doc $.tags "b"
  FT.CREATE users PREFIX 1 user SCHEMA name TEXT
  FT.SUGADD names ann 1 INCR
  DEL copy`
  .trim()
  .split(/\n */)
  .map((line) => line.split(' '));

function writeEveryType(log: LogWriter): void {
  for (const command of WRITES) {
    log.timeMs++;
    log.run(...command);
  }
}

export const LOGS: readonly OldLog[] = [
  {
    name: 'the digest after one write',
    pins: ['digestOmitsVersion'],
    write: (log) => void log.run('SET', 'k', 'v'),
  },
  {
    name: 'writes of every type, before and after a raise to 17, with restarts from snapshots',
    pins: [],
    write(log) {
      writeEveryType(log);
      log.restart();
      log.run('INCR', 'a');
      log.raise(17);
      writeEveryType(log);
      log.restart();
      log.exec(WRITES.filter(([name]) => name !== 'ACL'));
    },
  },
  {
    name: 'a setting is ignored before its version',
    pins: ['changesLeaveNoStamps'],
    write(log) {
      for (const setting of [...SETTINGS, ...NEWER_CLASSES]) {
        log.set([setting]);
        show(log, setting[0]);
      }
      log.restart();
      log.raise(17);
    },
  },
  {
    name: 'a cluster begins without the settings of later versions, and a raise completes unchanged classes of events',
    pins: [],
    settings: [...SETTINGS, ...NEWER_CLASSES],
    write(log) {
      const complete = (): string =>
        log.record('settings of a raise', RecordKind.setting, (builder) => putSettings(builder, NEWER_CLASSES), LEADER);
      show(log, 'notify-keyspace-events');
      log.raise(17);
      complete();
      show(log, 'notify-keyspace-events');
      log.set([['notify-keyspace-events', parseNotificationClasses('El')!]]);
      complete();
      show(log, 'notify-keyspace-events');
    },
  },
  {
    name: 'a key expires during an import',
    pins: ['expiryIgnoresImport'],
    showsEffects: true,
    write(log) {
      log.run('SET', 'holdfast:import', `following ${'a'.repeat(40)} 1 2 3 ${'b'.repeat(16)}`, 'EX', 60);
      log.run('SET', 'k', 'v', 'PX', 10);
      log.timeMs += 100;
      expire(log, 'k', START_MS + 10);
    },
  },
  {
    name: 'keys and fields expire, and a string takes the place of an expired key',
    pins: ['overwritesExpiredKey'],
    showsEffects: true,
    write(log) {
      log.run('SET', 'k', 'old', 'PX', 10);
      for (const name of ['part', 'whole', 'written']) {
        log.run('HSET', name, 'f', 1, ...(name === 'whole' ? [] : ['g', 2]));
        log.run('HPEXPIRE', name, 10, 'FIELDS', 1, 'f');
      }
      log.timeMs += 100;
      log.run('SET', 'k', 'new');
      for (const name of ['part', 'whole']) expire(log, name, START_MS + 10);
      log.run('HGETDEL', 'written', 'FIELDS', 1, 'f');
      log.run('HSET', 'written', 'f', 3);
    },
  },
  {
    name: 'the leader expires and evicts keys of closed slots',
    pins: ['leaderDeletesClosedKeys'],
    showsEffects: true,
    write(log) {
      log.command(['HOLDFAST', 'HANDOVER', 'SHARD', 'a', '0-16383'], OWN);
      log.run('SET', '{b}brief', 'v', 'PX', 10);
      log.run('SET', '{b}kept', 'v');
      log.run('HOLDFAST', 'MOVESLOTS', 'b', '3300');
      log.command(['HOLDFAST', 'HANDOVER', 'BEGIN', 1, '3300', 'driver'], OWN);
      log.command(['HOLDFAST', 'HANDOVER', 'CLOSE', 1], OWN);
      log.timeMs += 100;
      expire(log, '{b}brief', START_MS + 10);
      evict(log, '{b}kept');
    },
  },
  {
    name: 'a user who may not SELECT does so in a transaction',
    pins: ['refusedSelectChangesDatabase'],
    write(log) {
      log.run('ACL', 'SETUSER', 'default', '-select');
      log.exec([
        ['SELECT', 1],
        ['SET', 'k', 'v'],
      ]);
      log.run('DEL', 'k');
    },
  },
  {
    name: "a command fails in a node's own transaction",
    pins: ['ownExecIgnoresErrors'],
    write(log) {
      const commands = [
        ['SET', 'k', 'text'],
        ['INCR', 'k'],
        ['SET', 'later', 'v'],
      ];
      log.exec(commands, OWN);
      log.run('DEL', 'later');
    },
  },
  {
    name: 'the bookkeeping of a stream',
    pins: ['standbyGetsNoBookkeeping', 'lacksPurgeEffect'],
    showsEffects: true,
    write(log) {
      log.run('XADD', 's', 'IDMP', 'producer', 'one', '*', 'f', 'v');
      log.run('XADD', 's', 'IDMP', 'producer', 'one', '*', 'f', 'v');
      log.run('HOLDFAST', 'EFFECT', 'PURGE', 's', `${START_MS}-0`);
      log.run('HOLDFAST', 'EFFECT', 'OTHER', 's');
    },
  },
  {
    name: 'a known id is repeated after a promotion',
    pins: ['promotionRefusesKnownIds'],
    write(log) {
      const [known, unknown] = [{ id: `${START_MS}-known` }, { id: `${START_MS}-unknown` }];
      log.command(['INCR', 'n'], known);
      log.timeMs += 100;
      const primary = JSON.stringify({ id: 'a'.repeat(32), addresses: [], isTls: false });
      log.command(['HOLDFAST', 'STEP', 'FOLLOW', primary, 'FLUSH'], OWN);
      // An older standby gets no ids, and so no word of those that it lacks.
      const step = log.version < 7 ? ['PROBLEM', 'none'] : ['IDS', 'WHOLE', log.timeMs];
      log.command(['HOLDFAST', 'STEP', ...step], OWN);
      log.run('HOLDFAST', 'PROMOTE', 'DETACH');
      log.command(['INCR', 'n'], known);
      log.command(['INCR', 'n'], unknown);
    },
  },
  {
    name: 'an expired key wakes a waiting client',
    pins: ['waiterDeletesExpiredKey', 'waiterIgnoresReplyForms'],
    showsEffects: true,
    write: wakeWithExpiredKey,
  },
  {
    name: 'an expired key wakes a waiting client under reply-forms redis-8',
    pins: [],
    settings: [['reply-forms', 1]],
    showsEffects: true,
    write: wakeWithExpiredKey,
  },
  {
    name: 'scripts write at the memory limit',
    pins: ['scriptMovesNeedMemory'],
    write(log) {
      log.run('RPUSH', 'jobs', 'a', 'b');
      const prepare = (builder: RecordBuilder): void => builder.markShortOfMemory(false);
      for (const call of ["'RPOPLPUSH', 'jobs', 'active'", "'RPUSH', 'jobs', 'c'"])
        log.command(['EVAL', `return redis.pcall(${call})`, 0], { prepare });
    },
  },
  {
    name: 'two records of one millisecond ask for the time',
    pins: ['timeInWholeMilliseconds'],
    write(log) {
      log.call('TIME');
      log.call('TIME');
    },
  },
  {
    name: 'databases are swapped and swapped back under an EXEC',
    pins: ['watchMissesSwaps'],
    write(log) {
      log.command(['SET', 'price', 1], { db: 1 });
      const exec = watch(log, 'price');
      log.run('SWAPDB', 0, 1);
      log.run('SWAPDB', 0, 1);
      exec();
    },
  },
  {
    name: 'an EXEC is aborted by a checkpoint, and tried again',
    pins: ['abortHoldsNoWatch'],
    write(log) {
      log.run('SET', 'price', 1);
      const exec = watch(log, 'price');
      log.restart(10);
      exec(1);
      watch(log, 'price', HELD_WATCH)(2);
    },
  },
  {
    name: 'entry 2^32 changes a watched key',
    pins: ['watchMissesWrappingEntry'],
    write(log) {
      log.restart(2 ** 32 - 2);
      log.run('SET', 'price', 1);
      log.machine.lastCheckpointIndex = log.machine.appliedIndex;
      const exec = watch(log, 'price');
      log.run('SET', 'price', 2);
      exec();
    },
  },
  {
    name: 'jobs are popped without reliable-pops, and with its keywords',
    pins: ['popsLackAuto'],
    write(log) {
      for (const [i, key] of ['queue:default', 'auto', 'none'].entries()) {
        if (i > 0) log.set([['reliable-pops', key]]);
        log.run('RPUSH', key, 'a', 'b');
        log.command(['BRPOP', key, 0], { sequence: i + 1 });
      }
    },
  },
  {
    name: 'a write does not fit into the room that the leader has granted',
    pins: ['growthIsNotCounted'],
    write(log) {
      const accounts = [{ scope: CEILING, roomBytes: 1000, slackBytes: 0, spentBytes: 0 }];
      log.record(
        'grant',
        RecordKind.room,
        (builder) => putGrant(builder, { basis: 0, answeredIndex: 1, accounts }),
        OWN,
      );
      log.run('SETRANGE', 'large', 100_000, 'x');
      log.restart();
      log.command(['PERSIST', 'large'], { origin: { node: 2, boot: 1 } });
    },
  },
  {
    name: 'a push wakes a client of another node',
    pins: ['wakesAreNotKept'],
    write(log) {
      log.command(['BLPOP', 'tokens', 0], { origin: { node: 2, boot: 1 } });
      log.run('RPUSH', 'tokens', 'a', 'b');
      log.restart();
      log.run('LPOP', 'tokens');
    },
  },
  {
    name: 'a client waits for many keys in a cluster with little memory',
    pins: ['waitsIgnoreMemory'],
    write(log) {
      log.set([['script-bytes-max', 2 ** 20]]);
      const bytes = resp(['BLPOP', ...Array.from({ length: 100_001 }, () => 'q'), 0]);
      log.record('BLPOP on 100,001 keys', RecordKind.command, (builder) => builder.put(bytes, 0, bytes.length));
      log.command(['RPUSH', 'q', 'a'], { session: 2 });
    },
  },
];
