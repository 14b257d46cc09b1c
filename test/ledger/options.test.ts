// The options of `npm run ledger`.
import { expect, test } from 'vitest';
import { parseOptions } from './options.ts';

test('the defaults are the full run', () => {
  const { libraries, ...rest } = parseOptions([]);
  expect(libraries.map(({ name }) => name)).toEqual(['bullmq', 'bull', 'sidekiq', 'celery', 'rq-simple', 'arq']);
  expect(rest).toMatchObject({
    sides: ['holdfast', 'redis'],
    faults: ['none', 'rolling-restart', 'killed-leader'],
    sizes: { jobs: 20_000, backlog: 300_000, producers: 50, workers: 20 },
  });
});

test('a name that is given twice runs once', () => {
  expect(parseOptions(['--faults', 'no-majority,none,none']).faults).toEqual(['no-majority', 'none']);
});

test.each([
  [
    '--libraries bull,resque',
    "--libraries takes a list of bullmq, bull, sidekiq, celery, rq, rq-simple, arq, not 'resque'",
  ],
  ['--sides=', "--sides takes a list of holdfast, closing, redis, not ''"],
  ['--faults lost-nodes', 'the fault lost-nodes needs --sides without redis'],
  ['--faults fire', "not 'fire'"],
  ['--jobs 1e3', "--jobs takes a whole number from 10 to 1000000, not '1e3'"],
  ['--workers 0', "--workers takes a whole number from 1 to 100, not '0'"],
  ['--backlog 10000001', '--backlog takes'],
  ['--job 100', "Unknown option '--job'"],
  ['bull', "Unexpected argument 'bull'"],
])('%s is refused', (line, message) => {
  expect(() => parseOptions(line.split(' '))).toThrow(message);
});
