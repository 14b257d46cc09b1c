// Incarnation: the id of a data directory, 32 hex digits. It is random, but begins with a fixed prefix if the directory belongs
// to a witness (`member-data no`).
//
// Handshake, registrations and log carry incarnations already, so all members know each other's kind from the first contact on.
// A member can change its kind only by rejoining with a new directory, which the others must agree to.

/** The letters "logonly" in hex. */
const WITNESS_PREFIX = '6c6f676f6e6c79';

/** Makes an incarnation from 32 random hex digits. */
export function incarnationFrom(randomHex: string, hasData: boolean): string {
  return hasData ? randomHex : WITNESS_PREFIX + randomHex.slice(WITNESS_PREFIX.length);
}

export function isWitness(incarnation: string | undefined): boolean {
  return incarnation?.startsWith(WITNESS_PREFIX) === true;
}
