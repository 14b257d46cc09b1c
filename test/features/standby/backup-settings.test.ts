// A standby has a backup of its own, with its own retention. It takes only the encryption from its primary.
import { expect, test } from 'vitest';
import { NO, YES } from '../../../src/base/replicated-settings.ts';
import { Regions } from './regions.ts';

test('a standby keeps its retention, and may change the settings of its backup', async () => {
  const regions = new Regions();
  const a = regions.add('a', '--snapshot-retention', '3600', '--backup-encryption', 'yes', '--memcached-database', '3');
  const b = regions.add('b', '--snapshot-retention', '0');
  const { settings } = b.node.machine;
  await regions.becomeStandby(b, a);
  expect(settings).toMatchObject({ 'snapshot-retention': 0, 'backup-encryption': YES, 'memcached-database': 3 });

  expect(b.ask(['CONFIG', 'SET', 'snapshot-retention', '7200', 'backup-encryption', 'no'])).toBe('OK');
  b.ask(['CONFIG', 'SET', 'snapshot-retention', '9000', 'memcached-database', '4']);
  expect(a.ask(['CONFIG', 'SET', 'snapshot-retention', '4000', 'memcached-database', '5'])).toBe('OK');
  await regions.caughtUp(b, a);
  expect(settings).toMatchObject({ 'snapshot-retention': 7200, 'backup-encryption': NO, 'memcached-database': 5 });
});
