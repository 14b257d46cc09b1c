// The engine's pulse names the oldest call to the tier that has not returned.
import { afterEach, expect, test, vi } from 'vitest';
import { newPulse, oldestCallOf, PULSE_MS, startPulse, turnsOf } from '../../src/platform/pulse.ts';
import { LocalTierDisk } from '../../src/platform/tier-disk.ts';
import { tempDir } from '../lib/temp-dir.ts';

afterEach(() => void vi.useRealTimers());

test('a call to the tier stays the oldest while later ones begin, until it returns', async () => {
  vi.useFakeTimers({ toFake: ['setInterval'] });
  const counters = newPulse();
  startPulse(counters);
  const oldest = (): number => (vi.advanceTimersByTime(PULSE_MS), oldestCallOf(counters));
  const fail = (reason: string): never => expect.fail(reason);
  const file = new LocalTierDisk({ dir: tempDir(), isEncrypted: false, fail }).open();
  const written = new Promise((resolve) => file.write(0, new Uint8Array(4096), resolve));
  const first = oldest();
  const read = new Promise((resolve) => file.read(0, 4096, resolve));
  expect([first > 0, oldest()]).toEqual([true, first]);
  await Promise.all([written, read]);
  expect(oldest()).toBe(0);
  // Blocking calls do not renew that number, so they must not pass for turns of the loop.
  const turns = turnsOf(counters);
  file.readNow(0, 4096);
  expect(turnsOf(counters)).toBe(turns);
  file.close();
});
