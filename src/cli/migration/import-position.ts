// Position of an import, which the cluster stores as the value of a key.
//
// Format: `phase history offset db step run`. An import from or into several servers adds `layout`, and then
// `history offset db` for each further part of its source.
import { textOf } from '../../client/resp-client.ts';
import type { RespValue } from '../../resp/reply-parser.ts';
import type { StreamPlace } from './source-link.ts';

export interface AppliedPlace extends StreamPlace {
  /** Database of the stream at `offset`. */
  readonly db: number;
}

export interface ImportPosition {
  /**
   * loading: first sync; only the process that began it has the file. broken: a command had another outcome than at the
   * source.
   */
  readonly phase: 'loading' | 'following' | 'broken';
  /** Place in the history of each part of the source up to which everything is applied. */
  readonly places: readonly AppliedPlace[];
  /** loading: number of transactions so far. following: 1 if the next command was refused, otherwise 0. */
  readonly step: number;
  /** Id of the process that wrote it, by which two concurrent imports notice each other. */
  readonly run: string;
  /** Digest of the slots of source and target. Empty from one server into one cluster. */
  readonly layout: string;
}

const placeText = ({ history, offset, db }: AppliedPlace): string => `${history} ${offset} ${db}`;

/** Returns the part that a cluster recognizes in IMPORT_KEY. */
export const shortText = ({ phase, places, step, run }: ImportPosition): string =>
  `${phase} ${placeText(places[0]!)} ${step} ${run}`;

export const positionText = (position: ImportPosition): string =>
  position.layout === ''
    ? shortText(position)
    : [shortText(position), position.layout, ...position.places.slice(1).map(placeText)].join(' ');

export function positionOf(reply: RespValue | undefined): ImportPosition | undefined {
  if (reply === undefined || reply.kind === 'null') return undefined;
  const [phase, history = '', offset, db, step, run = '', layout = '', ...more] = textOf(reply).split(' ');
  if (phase !== 'loading' && phase !== 'following' && phase !== 'broken') return undefined;
  const places = [{ history, offset: Number(offset), db: Number(db) }];
  for (let i = 0; i < more.length; i += 3)
    places.push({ history: more[i]!, offset: Number(more[i + 1]), db: Number(more[i + 2]) });
  return { phase, places, step: Number(step), run, layout };
}
