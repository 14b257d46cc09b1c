// Finds commands of a source that Holdfast could not replicate.
import { type RespClient, errorOf, textOf } from '../../client/resp-client.ts';
import { DEFINITION } from '../../features/all.ts';
import { Args } from '../../resp/args.ts';
import { parseRequestInto } from '../../resp/multibulk.ts';
import type { RespValue } from '../../resp/reply-parser.ts';
import { isRepeated } from './newer-commands.ts';
import type { StreamCommand } from './stream-units.ts';

const itemsOf = (reply: RespValue | undefined): readonly RespValue[] =>
  reply?.kind === 'array' || reply?.kind === 'set' ? reply.items : [];

/** Returns names in lower case. */
export async function commandNames(client: RespClient): Promise<ReadonlySet<string>> {
  return new Set(itemsOf(await client.ask('COMMAND', 'LIST')).map((name) => textOf(name).toLowerCase()));
}

/** Returns writes that the source has run since its start and that are not `known`, in lower case. */
export async function unknownWrites(source: RespClient, known: ReadonlySet<string>): Promise<string[]> {
  const names = new Set<string>();
  for (const line of (await source.askText('INFO', 'commandstats')).split(/\r?\n/)) {
    const [title = '', numbers = ''] = line.split(':');
    if (!title.startsWith('cmdstat_')) continue;
    const name = title.slice('cmdstat_'.length).split('|')[0]!.toLowerCase();
    const counts = new Map(numbers.split(',').map((pair) => pair.split('=') as [string, string]));
    if (Number(counts.get('calls')) > Number(counts.get('failed_calls') ?? 0) && !known.has(name) && !isRepeated(name))
      names.add(name);
  }
  if (names.size === 0) return [];
  const reply = await source.sendNow(['COMMAND', 'INFO', ...names]);
  // The source's user may not ask. The import then notices such commands only when they come.
  if (errorOf(reply) !== undefined) return [];
  return [...names].filter((_, i) => itemsOf(itemsOf(itemsOf(reply)[i])[2]).some((flag) => textOf(flag) === 'write'));
}

export const OTHER_IN_VALKEY = 'may change the data otherwise than in Valkey';

/** Returns the key of a command from Valkey that may have another outcome here; otherwise undefined. */
export function unportableKey({ name, bytes }: StreamCommand): string | undefined {
  const isPortable = DEFINITION.table.lookupName(name)?.isPortable;
  if (isPortable === undefined) return undefined;
  const args = new Args();
  parseRequestInto(args, bytes, 0, bytes.length);
  return args.count < 2 || isPortable(args) ? undefined : JSON.stringify(args.latin1(1).slice(0, 128));
}
