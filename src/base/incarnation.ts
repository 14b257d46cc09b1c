// Incarnation: the id of a data directory, 32 hex digits. It is random, but begins with a mark if the directory belongs
// to a witness (`member-data no`).
//
// Handshake, pins and log carry incarnations already, so all members know each other's kind from the first contact on.
// A member can change its kind only by rejoining with a new directory, which the others must agree to.

/** The letters "logonly" in hex. */
const WITNESS_MARK = '6c6f676f6e6c79';

/** Makes an incarnation from 32 random hex digits. */
export function incarnationFrom(randomHex: string, hasData: boolean): string {
  return hasData ? randomHex : WITNESS_MARK + randomHex.slice(WITNESS_MARK.length);
}

export function isWitness(incarnation: string | undefined): boolean {
  return incarnation?.startsWith(WITNESS_MARK) === true;
}
