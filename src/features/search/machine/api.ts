// Part of the server that the search commands use.
import { Key } from '../../../base/registry.ts';
import type { CommandContext } from '../../../commands/context.ts';

/** Each function replies, at once or through `context.waitsHere`, or throws a SearchError. */
export interface SearchApi {
  search(context: CommandContext): void;
  aggregate(context: CommandContext): void;
  info(context: CommandContext): void;
  /** Answers this shard's part of another shard's search. */
  part(context: CommandContext): void;
}

export const SEARCH_API = new Key<SearchApi>('the service of search');
