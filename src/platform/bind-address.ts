// Address in `bind` and similar directives. A leading - marks an optional one; * and ::* mean all of IPv4 and IPv6.
export interface BindAddress {
  readonly host: string;
  /** Address as written, without the -. */
  readonly shown: string;
  readonly isOptional: boolean;
}

export function bindAddress(entry: string): BindAddress {
  const isOptional = entry.startsWith('-');
  const shown = isOptional ? entry.slice(1) : entry;
  return { host: shown === '*' ? '0.0.0.0' : shown === '::*' ? '::' : shown, shown, isOptional };
}

/** Returns true if the address does not exist, which is allowed for an optional one. */
export const isMissingAddress = ({ code }: NodeJS.ErrnoException): boolean =>
  code === 'EADDRNOTAVAIL' || code === 'ENOTFOUND';

/** Returns an address at which this machine reaches a listener on one of these addresses. */
export function reachable(bound: readonly string[]): string {
  const addresses = bound.map((address) => address.replace(/^-/, ''));
  const isAny = (address: string): boolean => ['*', '0.0.0.0', '::*', '::', '127.0.0.1', 'localhost'].includes(address);
  return addresses.some(isAny) ? '127.0.0.1' : (addresses[0] ?? '127.0.0.1');
}
