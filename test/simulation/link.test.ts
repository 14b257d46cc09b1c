import { expect, test } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { NodeTime, SimThread } from './clock.ts';
import { SimLink } from './link.ts';
import { Scheduler } from './scheduler.ts';

test('the link keeps the order of messages that queue behind a slow one', () => {
  // Rounding shows while the time is as small as the delays.
  for (let seed = 0; seed < 2000; seed++) {
    const scheduler = new Scheduler();
    const prng = new Prng(seed, 0);
    const thread = new SimThread('engine', scheduler, prng, new NodeTime(scheduler, 1, 0, 0));
    const link = new SimLink(scheduler, prng, thread, thread);
    const terms: number[] = [];
    link.engine.onMessage((message) => terms.push(message.type === 'state' ? message.term : -1));
    for (let term = 0; term < 10; term++)
      scheduler.at(term * 0.37, () => link.consensus.send({ type: 'state', role: 'follower', leader: 0, term }));
    while (scheduler.step(100));
    expect(terms, `seed ${seed}`).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
  }
});
