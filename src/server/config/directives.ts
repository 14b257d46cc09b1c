// Every directive of the configuration, declared once: file, command line, CONFIG, the commented example and the docs
// derive from here. The core's stand in core-directives.ts, a feature's in its folder.
//
// Invariants:
// - A value always comes from `parse`, and parse(format(value)) returns it again.
// - A `fixed` directive can be chosen in Redis but not in Holdfast. It reports the true value; setting another one is
//   an error that says why.
// - A `replicated` directive is machine state (src/base/replicated-settings.ts): its value here seeds a new
//   cluster, and is logged when it has changed (changed-lines.ts).
import { featureDirectives } from '../../features/all-directives.ts';
import type { BufferLimits, Directive, Mistake, Peer, ValuesOf } from './config-kinds.ts';
import { clientPortOf, coreDirectives, peerPortOf } from './core-directives.ts';

export const DIRECTIVES = { ...coreDirectives, ...featureDirectives };

export type DirectiveName = keyof typeof DIRECTIVES;
export type ConfigValues = ValuesOf<typeof DIRECTIVES>;
export type ConfigMistake = Mistake<DirectiveName>;

export const DIRECTIVE_NAMES = Object.keys(DIRECTIVES) as readonly DirectiveName[];

/** Returns the declaration without its value type, for code that treats all alike. */
export function directive(name: DirectiveName): Directive<unknown> {
  return DIRECTIVES[name];
}

const byName = new Map<string, DirectiveName>();
for (const name of DIRECTIVE_NAMES) {
  byName.set(name, name);
  for (const alias of directive(name).aliases) byName.set(alias, name);
}

/** Finds a directive by name or alias, in upper or lower case. */
export function directiveNamed(name: string): DirectiveName | undefined {
  return byName.get(name.toLowerCase());
}

/** Returns the directive whose `refusedName` this is. */
export function successorOf(given: string): DirectiveName | undefined {
  return DIRECTIVE_NAMES.find((name) => directive(name).refusedName === given.toLowerCase());
}

export function* directiveNamesAndAliases(): Iterable<readonly [string, DirectiveName]> {
  for (const entry of byName) yield entry;
}

export function defaultValues(): ConfigValues {
  return Object.fromEntries(DIRECTIVE_NAMES.map((name) => [name, directive(name).defaultValue])) as ConfigValues;
}

/**
 * Returns the TLS port of the member with this client port; 0: none. Both ports are equally far apart on every node.
 */
export function tlsPortOf(values: Pick<ConfigValues, 'port' | 'tls-port'>, clientPort: number): number {
  const { port, 'tls-port': tlsPort } = values;
  if (tlsPort === 0) return 0;
  return port === 0 ? clientPort : clientPort + tlsPort - port;
}

/** Returns whether the client port that stands for a node, as seen from other clusters, is its TLS port. */
export function isKnownByTlsPort(values: Pick<ConfigValues, 'port' | 'tls-port' | 'tls-cluster'>): boolean {
  return values['tls-port'] !== 0 && (values.port === 0 || values['tls-cluster'] === 'yes');
}

export function usesTls(values: Pick<ConfigValues, 'tls-port' | 'tls-cluster'>): boolean {
  return values['tls-port'] !== 0 || values['tls-cluster'] !== 'no';
}

export { clientPortOf, peerPortOf };
export type { BufferLimits, Directive, Peer };
