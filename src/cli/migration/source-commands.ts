// Finds commands that Holdfast could not replicate among those that clients have used at a live source.
import { type RespClient, errorOf, textOf } from '../../node/resp-client.ts';
import type { RespValue } from '../../resp/reply-parser.ts';
import { isRepeated } from './newer-commands.ts';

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
    const name = title.slice('cmdstat_'.length).split('|')[0]!;
    const counts = new Map(numbers.split(',').map((pair) => pair.split('=') as [string, string]));
    if (Number(counts.get('calls')) > Number(counts.get('failed_calls') ?? 0) && !known.has(name) && !isRepeated(name))
      names.add(name);
  }
  if (names.size === 0) return [];
  const asked = source.send(['COMMAND', 'INFO', ...names]);
  source.flush();
  const reply = await asked;
  // The source's user may not ask. The import then notices such commands only when they come.
  if (errorOf(reply) !== undefined) return [];
  return [...names].filter((_, i) => itemsOf(itemsOf(itemsOf(reply)[i])[2]).some((flag) => textOf(flag) === 'write'));
}
