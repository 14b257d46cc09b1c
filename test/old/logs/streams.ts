import { type LogWriter, type OldLog, START_MS } from '../log.ts';

const READ_NEW = 'XREADGROUP GROUP g c STREAMS s >';
const WAIT = 'XREADGROUP GROUP g c BLOCK 0 STREAMS s >'.split(' ');

function run(log: LogWriter, ...lines: string[]): void {
  for (const line of lines) log.run(...line.split(' '));
}

/** Makes a stream of five entries, whose group has read the first. */
function begin(log: LogWriter): void {
  log.exec([
    ['DEL', 's'],
    ...[1, 2, 3, 4, 5].map((id) => ['XADD', 's', id, 'f', 'v']),
    ['XGROUP', 'CREATE', 's', 'g', 0],
    ['XREADGROUP', 'GROUP', 'g', 'c', 'COUNT', 1, 'STREAMS', 's', '>'],
  ]);
}

export const LOGS: readonly OldLog[] = [
  {
    name: 'consumers that get nothing new',
    pins: ['consumersLackActiveTime', 'emptyAttemptIgnoresConsumer'],
    write(log) {
      begin(log);
      log.timeMs += 10;
      run(log, 'XREADGROUP GROUP g c STREAMS s 0', 'XCLAIM s g d 0 9', 'XAUTOCLAIM s g e 1000 0');
      log.call('XINFO', 'CONSUMERS', 's', 'g');
      log.call('XINFO', 'STREAM', 's', 'FULL', 'COUNT', 1);
    },
  },
  {
    name: 'claims with a high count, and with a time that is ahead',
    pins: ['deliveriesHave48Bits', 'importedClaimTimeIsCapped'],
    write(log) {
      begin(log);
      run(log, `XCLAIM s g c 0 1 RETRYCOUNT ${2n ** 50n}`, 'XAUTOCLAIM s g c 0 0', 'XREADGROUP GROUP g c STREAMS s 0');
      log.call('XPENDING', 's', 'g', '-', '+', 1);
      log.exec([
        ['HOLDFAST', 'IMPORTED'],
        ['XCLAIM', 's', 'g', 'c', 0, 1, 'TIME', START_MS + 70, 'RETRYCOUNT', 1],
      ]);
      log.timeMs += 100;
      log.call('XPENDING', 's', 'g', '-', '+', 1);
    },
  },
  {
    name: 'options that Redis 7.0 lacks',
    pins: ['readLacksPlusId', 'xreadgroupLacksClaim', 'trimLacksReferencePolicy', 'xaddLacksIdempotence'],
    write(log) {
      begin(log);
      for (const line of [
        'XREAD STREAMS s +',
        'XREADGROUP GROUP g c STREAMS s +',
        'XREADGROUP GROUP g c COUNT 1 CLAIM 0 STREAMS s >',
        'XADD s KEEPREF 6 f v',
        'XTRIM s MAXLEN 0 ACKED',
        'XADD s IDMP p i * f v',
        'XADD s IDMPAUTO p * f v',
      ])
        log.call(...line.split(' '));
    },
  },
  {
    name: 'a reader that waits while entries, and then its stream, are deleted',
    pins: ['deletedEntriesWakeReader', 'lostStreamUnblocksReader'],
    write(log) {
      run(log, 'XGROUP CREATE s g 0 MKSTREAM');
      log.command(WAIT, { session: 2 });
      log.exec([
        ['XADD', 's', 1, 'f', 'v'],
        ['XDEL', 's', 1],
      ]);
      for (const [i, line] of ['DEL s', 'SET s text'].entries()) {
        run(log, 'XGROUP CREATE s h 0 MKSTREAM');
        log.command(WAIT.with(2, 'h'), { session: 3 + i });
        run(log, line);
      }
    },
  },
  {
    name: "a group's count of read entries, and its lag",
    pins: ['entriesReadMissesRemoved', 'entriesReadMayExceedAdded', 'lagCountsTrimmed'],
    write(log) {
      for (const lines of [
        ['XTRIM s MAXLEN 1'],
        ['XTRIM s MAXLEN 0'],
        ['XTRIM s MAXLEN 1', READ_NEW],
        ['XDEL s 2', READ_NEW],
        ['XGROUP SETID s g $ ENTRIESREAD 1000'],
      ]) {
        begin(log);
        run(log, ...lines);
        log.call('XINFO', 'GROUPS', 's');
      }
    },
  },
  {
    name: 'a last id that moves back',
    pins: ['xsetidGoesBelowDeletedId', 'deletedEntriesStayAboveLastId'],
    write(log) {
      begin(log);
      run(log, 'XDEL s 3 4 5', 'XSETID s 4', 'XSETID s 5 MAXDELETEDID 1', 'XSETID s 2');
      run(log, 'XADD s 3 f v', 'XADD s 4 f v', 'XTRIM s MINID 4');
    },
  },
  {
    name: 'the nodes of a stream that has lost every other block',
    pins: ['xinfoCountsTreeNodes'],
    settings: [['stream-node-max-entries', 1]],
    write(log) {
      log.run('EVAL', "for id = 1, 820 do redis.call('XADD', 's', id, 'f', 'v') end", 0);
      log.run('XDEL', 's', ...Array.from({ length: 410 }, (_, i) => 2 * i + 1));
      log.run('EVAL', "return redis.call('XINFO', 'STREAM', 's')[6]", 0);
    },
  },
];
