// Workload of documents and searches. The history of each small group of documents must be linearizable, where a search
// is a scan of the group. A group has one hash tag, since each shard answers from its own moment.
//
// Many searches also cover fixed documents in many slots. These make searches and fills take several slices, and show a
// document that is missing or doubled while its slot moves.
import { Prng } from '../../../base/prng.ts';
import { isReply } from '../../../base/refusals/frozen-replies.ts';
import type { Caller } from '../../../cli/chaos/client.ts';
import { KeyWorkload } from '../../../cli/chaos/key-workloads.ts';
import type { Answer } from '../../../cli/chaos/models.ts';
import { ask, type Done, insist, type Notes, type Workload } from '../../../cli/chaos/workload.ts';
import { groupModel } from './chaos-model.ts';
import {
  anyFields,
  anyFilter,
  anyQuery,
  both,
  creationOf,
  type Documents,
  FIELD_NAMES,
  type Fields,
  type Format,
  FORMATS,
  isSamePage,
  jsonOf,
  matchesOf,
  pageOf,
  type Query,
  removalOf,
  scan,
  tagged,
  updateOf,
  searchArgs,
} from './scan.ts';

const NAME = 'search';
const PREFIX = 'search:';
const GROUP_KEYS = 6;
const FIXED = { group: 'fixed', slots: 16, keysPerSlot: 128 };
/** Chance of a step to drop a format's second index. The first search that misses it creates it again. */
const DROP_CHANCE = 0.003;
const RUN_ALL = 'for _, words in ipairs(cjson.decode(ARGV[1])) do redis.call(unpack(words)) end';

type ErrorKind = (error: string) => boolean;

/** Recognizes the errors of commands that have changed nothing. */
const isUndone: ErrorKind = (error) => error.startsWith('TRYAGAIN ') || isReply(error, ['no-such-key', 'index-exists']);
const lacksIndex: ErrorKind = (error) => isReply(error, ['no-such-index']);

const indexOf = (format: Format, isSecond: boolean): string =>
  `${PREFIX}${format.toLowerCase()}${isSecond ? ':2' : ''}`;

/** Returns a client that takes errors of these kinds as refusals. */
const excusing = (client: Caller, ...kinds: readonly ErrorKind[]): Caller => ({
  id: client.id,
  onOneConnection: (calls) => client.onOneConnection(calls),
  async call(...args) {
    const outcome = await client.call(...args); // at most 64: the longest is FT.CREATE
    const isExcused = outcome?.kind === 'wrong' && kinds.some((isOfKind) => isOfKind(outcome.error!));
    return isExcused ? { ...outcome, kind: 'refused' } : outcome;
  },
});

/** Query of a search, and the fixed documents that it matches: those that may be on its page, and how many more. */
interface Asked {
  readonly query: Query;
  readonly fixed: Documents;
  readonly omitted: number;
}

export class Searches implements Workload {
  readonly name = NAME;
  readonly #notes: Notes;
  readonly #groups: Workload;
  readonly #fixed: Record<Format, Array<readonly [string, Fields]>> = { HASH: [], JSON: [] };
  /** Searches by their arguments, which the model then need not parse. */
  readonly #asked = new WeakMap<readonly string[], Asked>();

  constructor(notes: Notes) {
    this.#notes = notes;
    const model = groupModel((args, reply, group) => this.#fits(args, reply, group));
    this.#groups = new KeyWorkload(
      { name: NAME, model: () => model, act: (_notes, client, key, random) => this.#actOn(client, key, random) },
      notes,
    );
  }

  async prepare(given: Caller): Promise<void> {
    const client = excusing(given, isUndone, lacksIndex);
    const random = new Prng(1);
    for (const format of FORMATS) {
      for (let slot = 0; slot < FIXED.slots; slot++) {
        const start = `${PREFIX}{${slot}}:${format}:`;
        const writes = Array.from({ length: FIXED.keysPerSlot }, (_, i) => {
          const fields = { ...anyFields(random, 0.9), group: FIXED.group };
          this.#fixed[format].push([start + i, fields]);
          return updateOf(format, start + i, fields);
        });
        await insist(this.#notes, NAME, client, 'EVAL', RUN_ALL, '1', `${start}0`, JSON.stringify(writes));
      }
      // All shards have the definition once a search has been answered. From then on the first index is never missing.
      const index = indexOf(format, false);
      do await this.#create(client, index, format);
      while ((await ask(this.#notes, NAME, client, 'FT.SEARCH', index, '*', 'LIMIT', '0', '0'))?.kind === 'refused');
    }
  }

  async #create(client: Caller, index: string, format: Format): Promise<void> {
    await ask(this.#notes, NAME, client, ...creationOf(index, format, [PREFIX])); // at most 64: a fixed schema
  }

  async act(client: Caller, random: Prng): Promise<void> {
    if (!random.chance(DROP_CHANCE)) return this.#groups.act(excusing(client, isUndone), random);
    const index = indexOf(random.pick(FORMATS), true);
    await ask(this.#notes, NAME, excusing(client, isUndone, lacksIndex), 'FT.DROPINDEX', index);
  }

  finish(client: Caller): Promise<void> {
    return this.#groups.finish(client);
  }

  /** `name` is the workload's and a number. */
  async #actOn(client: Caller, name: string, random: Prng): Promise<Done | undefined> {
    const number = Number(name.slice(PREFIX.length));
    const [format, group] = [FORMATS[number % FORMATS.length]!, `g${number}`];
    if (random.chance(0.4)) return this.#search(client, format, group, random);
    const [key, other] = [0, 1].map(() => `${PREFIX}{${group}}:${random.below(GROUP_KEYS)}`) as [string, string];
    const whole = { ...anyFields(random, 0.9), group };
    const args = random.pick([
      updateOf(format, key, whole),
      format === 'JSON' ? ['JSON.SET', key, '$', jsonOf(whole)] : updateOf(format, key, whole),
      updateOf(format, key, { ...anyFields(random, 0), group }),
      removalOf(format, key, random.pick(FIELD_NAMES)),
      random.chance(0.5) ? ['DEL', key] : ['RENAME', key, other],
    ]);
    const outcome = await ask(this.#notes, NAME, client, ...args); // at most 12: five fields
    return outcome && { args, outcome };
  }

  async #search(client: Caller, format: Format, group: string, random: Prng): Promise<Done | undefined> {
    const [isSecond, isFew] = [random.chance(0.3), random.chance(0.4)];
    const groups = tagged('group', isFew ? [group] : [group, FIXED.group]);
    const query = anyQuery(random, random.chance(0.3) ? groups : both(groups, anyFilter(random)), isFew);
    const index = indexOf(format, isSecond);
    const args = ['FT.SEARCH', index, ...searchArgs(query)];
    const matches = matchesOf(query, this.#fixed[format]);
    const fixed = matches.slice(0, query.offset + query.count).map(({ key, fields }) => [key, fields] as const);
    this.#asked.set(args, { query, fixed, omitted: matches.length - fixed.length });
    const outcome = await ask(this.#notes, NAME, isSecond ? excusing(client, lacksIndex) : client, ...args); // at most 32: one query
    if (isSecond && lacksIndex(outcome?.error ?? '')) await this.#create(client, index, format);
    return outcome && { args, outcome };
  }

  #fits(args: readonly string[], reply: Answer, group: Documents): boolean {
    const { query, fixed, omitted } = this.#asked.get(args)!;
    return isSamePage(pageOf(query, reply), scan(query, [...fixed, ...group], omitted));
  }
}
