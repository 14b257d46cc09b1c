// A standby words its replies as its primary does.
import { expect, test } from 'vitest';
import { Regions } from './regions.ts';

test.each([
  ['redis-8', 'redis-7'],
  ['redis-7', 'redis-8'],
])('a primary with %s gives its forms to a standby with %s', async (primary, standby) => {
  const regions = new Regions();
  const [a, b] = [regions.add('a', '--reply-forms', primary), regions.add('b', '--reply-forms', standby)];
  await regions.becomeStandby(b, a);
  expect(b.ask('CONFIG GET reply-forms')).toEqual(['reply-forms', primary]);
});
