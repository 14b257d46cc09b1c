// Part of the server that the search commands use.
import { Key } from '../../../base/registry.ts';
import type { CommandContext } from '../../../commands/context.ts';

/** Commands that read an index. */
export const QUESTIONS = ['ft.search', 'ft.info', 'ft.aggregate', 'ft.hybrid', 'ft.tagvals'] as const;
export type QuestionName = (typeof QUESTIONS)[number];

/** Each function replies, at once or through `context.waitsHere`, or throws a SearchError. */
export interface SearchApi {
  /** Answers any of QUESTIONS. */
  ask(context: CommandContext): void;
  readCursor(context: CommandContext): void;
  deleteCursor(context: CommandContext): void;
  /** Answers this shard's part of another shard's question. */
  part(context: CommandContext): void;
}

export const SEARCH_API = new Key<SearchApi>('the service of search');
