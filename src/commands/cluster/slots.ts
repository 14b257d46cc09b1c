// Slots as in Redis Cluster: CRC-16 (XMODEM) of the key or of its hash tag, the non-empty part between the first { and
// the next }. Hot in passes over all keys: indexes typed arrays directly.
import { hasRedis8Forms, type ReplicatedSettings } from '../../base/replicated-settings.ts';
import { SLOTS } from '../../base/slot-ranges.ts';
import type { Args } from '../../resp/args.ts';
import type { CommandDeclaration } from '../declaration.ts';
import { Errors } from '../errors.ts';
import { pushKeyPositions } from '../key-positions.ts';

export { SLOTS };

const POLYNOMIAL = 0x1021;
const TABLE = Uint16Array.from({ length: 256 }, (_, byte) => {
  let crc = byte << 8;
  for (let bit = 0; bit < 8; bit++) crc = (crc << 1) ^ ((crc & 0x8000) === 0 ? 0 : POLYNOMIAL);
  return crc;
});

const OPEN = 0x7b;
const CLOSE = 0x7d;

export function keySlot(bytes: Uint8Array, start: number, end: number): number {
  let from = start;
  let to = end;
  let open = start;
  while (open < end && bytes[open] !== OPEN) open++;
  if (open < end) {
    let close = open + 1;
    while (close < end && bytes[close] !== CLOSE) close++;
    if (close < end && close > open + 1) {
      from = open + 1;
      to = close;
    }
  }
  let crc = 0;
  for (let i = from; i < to; i++) crc = ((crc << 8) & 0xffff) ^ TABLE[(crc >> 8) ^ bytes[i]!]!;
  return crc % SLOTS;
}

/** Returns the slot of a key whose name is given as latin1. */
export const slotOfName = (name: string): number => keySlot(Buffer.from(name, 'latin1'), 0, name.length);

/** Values in place of a slot, for a command without keys and for one whose keys lie in several slots. */
export const NO_SLOT = -1;
export const SEVERAL_SLOTS = -2;

export const CROSS_SLOT =
  "CROSSSLOT Keys in request don't hash to the same slot: give them one hash tag, such as {user1}:a and {user1}:b, or send them separately";
export const NOT_SERVED = 'CLUSTERDOWN Hash slot not served';
export const INVALID_SLOT = 'ERR Invalid or out of range slot';

/** Returns the slot that argument `i` names, or undefined if it names none. */
export function slotAt(args: Args, i: number): number | undefined {
  const slot = args.integer(i);
  return slot >= 0 && slot < SLOTS ? slot : undefined;
}

/** Returns the slot of the first key; 0 without keys. */
export function slotOf(spec: CommandDeclaration, args: Args): number {
  let first: number | undefined;
  pushKeyPositions(spec, args, (position) => (first ??= position));
  return first === undefined ? 0 : keySlot(args.bytes, args.start(first), args.end(first));
}

/** Returns the slot of two groups of keys together. Either may be NO_SLOT or SEVERAL_SLOTS. */
export function jointSlot(a: number, b: number): number {
  if (a === NO_SLOT) return b;
  return b === NO_SLOT || a === b ? a : SEVERAL_SLOTS;
}

/**
 * Returns the slot of the command's keys, NO_SLOT or SEVERAL_SLOTS. `earlier` is the result for the commands before it
 * in a transaction. Shard channels are no keys.
 */
export function slotOfKeys(spec: CommandDeclaration, args: Args, earlier = NO_SLOT): number {
  if (spec.keyFlags?.[0] === 'not_key') return earlier;
  let found = earlier;
  pushKeyPositions(spec, args, (position) => {
    if (found === SEVERAL_SLOTS || position >= args.count) return;
    found = jointSlot(found, keySlot(args.bytes, args.start(position), args.end(position)));
  });
  return found;
}

/** Returns Redis's error text for commands that use another database than 0. */
export function otherDatabaseError(
  { name }: CommandDeclaration,
  args: Args,
  settings: ReplicatedSettings,
): string | undefined {
  switch (name) {
    case 'select': {
      const db = args.integer64(1);
      return db === undefined || db === 0n ? undefined : 'ERR SELECT is not allowed in cluster mode';
    }
    case 'move':
    case 'swapdb':
      return `ERR ${name.toUpperCase()} is not allowed in cluster mode`;
    case 'copy':
      for (let i = 3; i + 1 < args.count; i++)
        if (args.is(i, 'DB') && args.integer(i + 1) > 0)
          return hasRedis8Forms(settings)
            ? Errors.invalidDbIndex
            : 'ERR Copying to another database is not allowed in cluster mode';
      return undefined;
    default:
      return undefined;
  }
}
