import type { OldLog } from '../log.ts';

export const LOGS: readonly OldLog[] = [
  {
    name: 'a range by name among members of several scores',
    pins: ['lexRangeByTreeShape'],
    write(log) {
      const members = Array.from({ length: 400 }, (_, i) => [i % 17, `m${(i * 389) % 400}`]);
      log.run('ZADD', 'z', ...members.flat());
      for (const from of ['[m15', '[m2', '[m25', '[m3', '[m35']) log.run('ZRANGESTORE', 'to', 'z', from, '[m5', 'BYLEX');
    },
  },
];
