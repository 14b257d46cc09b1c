// Disturbs the links between clusters: a primary and its standby, or shards. Clients do not use these links.
import { setTimeout as pause } from 'node:timers/promises';
import { KiB } from '../../base/limits.ts';
import type { Prng } from '../../base/prng.ts';
import { DELAY_MS_MAX, LOSS_CHANCE, NETWORK_MS } from './faults.ts';
import { OUTSIDE, type Trouble } from './network.ts';
import type { ChaosNodes } from './nodes.ts';

/** Bytes a second of a narrow link. */
const NARROW_BYTES = { min: 16 * KiB, max: 256 * KiB };

/** Faults of the link. Each returns what happens to the bytes in one direction. */
const LINK_FAULTS = {
  'link-cut': () => ({ isCut: true }),
  'link-slow': (random) => ({ delayMs: random.between(1, DELAY_MS_MAX) }),
  'link-narrow': (random) => ({ bytesPerSecond: random.between(NARROW_BYTES.min, NARROW_BYTES.max) }),
  'link-lossy': (random) => ({ loss: { chance: LOSS_CHANCE, random } }),
} as const satisfies Readonly<Record<string, (random: Prng) => Trouble>>;

export type LinkFaultName = keyof typeof LINK_FAULTS;
export const LINK_FAULT_NAMES = Object.keys(LINK_FAULTS) as readonly LinkFaultName[];
export const isLinkFault = (name: string): name is LinkFaultName => Object.hasOwn(LINK_FAULTS, name);

/**
 * Disturbs the bytes that one cluster sends to the others, those that it gets from them, or both. A proxy cannot tell
 * who has dialled it, so with more than two clusters the links between the others are disturbed too.
 */
export async function disturbLinks(groups: readonly ChaosNodes[], name: LinkFaultName, random: Prng): Promise<void> {
  const trouble = LINK_FAULTS[name](random);
  const victim = random.pick(groups);
  for (const sends of random.pick([[true], [false], [true, false], [true, false]]))
    for (const group of groups)
      for (const node of group.members.keys()) {
        if ((group === victim) === sends) group.network.trouble(node, OUTSIDE, trouble);
        else group.network.trouble(OUTSIDE, node, trouble);
      }
  await pause(random.between(NETWORK_MS.min, NETWORK_MS.max));
  for (const { network } of groups) network.heal();
}
