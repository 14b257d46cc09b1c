// Replies of the MEMCACHED commands, which src/features/memcached/server translates for its clients.
//
// A command replies an error, a status, or an item: an array of state, flags, cas, seconds left (−1: no deadline),
// length, idle seconds, and the value (empty unless it was asked for). STORE replies the new cas instead of an item.

export const Status = {
  ok: 'OK',
  notFound: 'NOT_FOUND',
  notStored: 'NOT_STORED',
  /** The item has another cas. */
  exists: 'EXISTS',
  notNumber: 'NOT_NUMBER',
} as const;

export const ITEM_FIELDS = 7;

// Bits beside the state that an item had before the command.
/** This client is to compute the value anew. */
export const WINS = 0x100;
/** The command has created the counter. */
export const CREATED = 0x200;
