import type { LogWriter, OldLog } from '../log.ts';

/** Applies commands that are separated by commas. */
function runAll(log: LogWriter, lines: string): void {
  for (const line of lines.split(', ')) log.run(...line.split(' '));
}

function addAndRead(log: LogWriter, count: number): void {
  for (let id = 1; id <= count; id++) log.run('XADD', 's', id, 'f', 'v');
  runAll(log, 'XGROUP CREATE s g 0, XREADGROUP GROUP g c STREAMS s >');
}

export const LOGS: readonly OldLog[] = [
  {
    name: 'the count of added entries is lowered, and then passes its maximum',
    pins: ['xsetidKeepsEntriesRead', 'entriesAddedOverflows'],
    write(log) {
      addAndRead(log, 3);
      runAll(log, 'XTRIM s MAXLEN 1, XSETID s 3 ENTRIESADDED 1');
      log.call('XINFO', 'GROUPS', 's');
      runAll(log, 'XSETID s 3 ENTRIESADDED 9223372036854775807, XADD s 4 f v');
      log.call('XINFO', 'STREAM', 's');
    },
  },
  {
    name: 'a trim up to a deleted entry',
    pins: ['trimKeepsEmptiedBlock'],
    showsEffects: true,
    write(log) {
      runAll(log, 'XADD s 1 f v, XADD s 2 f v, XDEL s 2, XTRIM s MINID 2');
      log.call('XINFO', 'STREAM', 's');
    },
  },
  {
    name: 'a trim of acknowledged entries behind a block of pending ones',
    pins: ['ackedTrimEndsInLastBlock'],
    settings: [['stream-node-max-entries', 2]],
    write(log) {
      addAndRead(log, 4);
      runAll(log, 'XACK s g 3 4, XTRIM s MAXLEN 3 ACKED');
    },
  },
  {
    name: 'polygons around a pole, and wider than half the earth',
    pins: ['polygonCenterMayBePole', 'polygonMayExceedItsCells'],
    write(log) {
      log.run('GEOADD', 'g', 5, 40, 'north', 12, -15, 'south', 45, 1, 'east', -45, 1, 'west');
      runAll(log, 'GEOSEARCHSTORE to g BYPOLYGON 4 -90 -30 90 -30 90 85 -90 85 STOREDIST');
      log.call('ZRANGE', 'to', 0, -1, 'WITHSCORES');
      runAll(log, 'GEOSEARCHSTORE to g BYPOLYGON 4 -170 -10 170 -10 170 10 -170 10');
    },
  },
  {
    name: 'SET with a comparison before NX or XX',
    pins: ['setTakesNxAfterComparison'],
    write: (log) => runAll(log, 'SET k v IFNE w NX, SET k w IFEQ v XX'),
  },
  {
    name: 'an intersection with a weight of 0 for an infinite score',
    pins: ['intersectionSpreadsNan'],
    write(log) {
      runAll(log, 'ZADD a 1 m, ZADD b inf m, ZINTERSTORE to 2 a b WEIGHTS 1 0');
      log.call('ZSCORE', 'to', 'm');
    },
  },
];
