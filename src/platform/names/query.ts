// Queries for the addresses of a host name, and their answers. Both are plain data, so that they can pass between
// threads.
import type { LookupAddress } from 'node:dns';

/** Most names that are remembered, and most that wait for an answer. Clients choose names too, with MIGRATE. */
export const NAMES_MAX = 4096;

/** Arguments of getaddrinfo. */
export interface Query {
  readonly name: string;
  /** 4 or 6; 0: both. */
  readonly family: number;
  readonly hints: number;
}

export interface LookupFailure {
  /** ENOTFOUND says that the name does not exist. Any other code says nothing about the name. */
  readonly code: string;
  readonly message: string;
}

/** Result of a look-up; `addresses` has at least one. */
export type Answer = { readonly addresses: readonly LookupAddress[] } | { readonly failure: LookupFailure };

/** Looks a name up. Never rejects. */
export type Resolve = (query: Query) => Promise<Answer>;

export const keyOf = ({ name, family, hints }: Query): string => `${family} ${hints} ${name}`;

/** Deletes the key that was added first, if there are too many. */
export function forgetOldest(names: Map<string, unknown> | Set<string>): void {
  const [oldest] = names.keys();
  if (oldest !== undefined && names.size > NAMES_MAX) names.delete(oldest);
}
