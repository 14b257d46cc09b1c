// Trims of streams with tiny blocks. A block whose entries are all deleted may stay, XINFO STREAM counts it, and later
// trims by `~` depend on it. So a standby must keep and drop the same blocks as its primary.
import { expect, test } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import { Regions } from '../../features/standby/regions.ts';
import { differenceOf, observed } from './observed.ts';

const STREAMS = 100;
const STEPS = 60;

/** Makes a random command for a stream whose last id is `last`-0. */
function commandOf(random: Prng, key: string, last: number): string[] {
  const id = () => `${Math.max(1, last - random.below(9))}-0`;
  const trim = () => {
    const isApproximate = random.chance(0.5);
    const sign = isApproximate ? '~' : '=';
    return [
      ...(random.chance(0.5) ? ['MINID', sign, id()] : ['MAXLEN', sign, String(random.below(6))]),
      ...(isApproximate && random.chance(0.5) ? ['LIMIT', String(random.below(6))] : []),
      random.pick(['KEEPREF', 'KEEPREF', 'DELREF', 'ACKED']),
    ];
  };
  if (random.chance(0.45)) return ['XADD', key, ...(random.chance(0.2) ? trim() : []), `${last + 1}-0`, 'f', 'v'];
  if (random.chance(0.4)) return ['XDEL', key, id(), id()];
  if (random.chance(0.5)) return ['XTRIM', key, ...trim()];
  if (random.chance(0.5)) return ['XACK', key, 'g', id(), id(), id()];
  return ['XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', key, '>'];
}

test('a standby has the blocks of its primary after every trim', async () => {
  const regions = new Regions();
  const [primary, standby] = ['a', 'b'].map((name) => regions.add(name, '--stream-node-max-entries', '3'));
  await regions.becomeStandby(standby!, primary!);
  const random = new Prng(1);
  const streams = Array.from({ length: STREAMS }, (_, i) => ({ key: `x${i}`, last: 0, sent: [] as string[] }));
  for (const { key } of streams) primary!.ask(['XGROUP', 'CREATE', key, 'g', '0', 'MKSTREAM']);
  for (let step = 0; step < STEPS; step++) {
    for (const stream of streams) {
      const command = commandOf(random, stream.key, stream.last);
      expect(String(primary!.ask(command)), command.join(' ')).not.toMatch(/ERR|NOGROUP/);
      stream.sent.push(command.join(' '));
      if (command[0] === 'XADD') stream.last++;
    }
    await regions.caughtUp(standby!, primary!);
    const difference = differenceOf(observed(primary!.node.machine), observed(standby!.node.machine));
    const differing = streams.find(({ key }) => difference?.startsWith(`0 ${key}\n`));
    expect(difference, differing?.sent.join('\n')).toBeUndefined();
  }
  expect(primary!.node.server.effects.effects!.unstated).toBe(0);
  expect(standby!.state.role).toMatchObject({ copies: 1 });
});
