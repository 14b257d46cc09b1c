// Identifies a key among those of all databases, for maps and sets in memory.

/** `key`: its bytes as latin1. The first colon ends the database. */
export const keyId = (db: number, key: string): string => `${db}:${key}`;
