// Options of XADD and XTRIM.
import { TODAY } from '../../old/old.ts';
import type { Args } from '../../resp/args.ts';
import { integerClamped } from '../arguments.ts';
import type { CommandContext } from '../context.ts';
import { Errors } from '../errors.ts';
import { type Id, IdForm, newId, parseNewId } from './ids.ts';
import { STREAM_ENTRY_BYTES_MAX } from './layout.ts';
import { type Policy, policyAt } from './references.ts';
import type { Trim } from './streams.ts';
import { badId, idAt, tooLarge } from './values.ts';

const twoStrategies = 'ERR syntax error, MAXLEN and MINID options at the same time are not compatible';
const limitAlone = 'ERR syntax error, LIMIT cannot be used without specifying a trimming strategy';
const limitExact = 'ERR syntax error, LIMIT cannot be used without the special ~ option';
const noStrategy = 'ERR syntax error, XTRIM must be called with a trimming strategy';
const negativeLength = 'ERR The MAXLEN argument must be >= 0.';
const negativeLimit = 'ERR The LIMIT argument must be >= 0.';
const givenId = 'ERR syntax error, IDMP/IDMPAUTO can be used only with auto-generated IDs';

/** Most blocks that `~` removes by default, and the entries that this means without a limit, or with a high one. */
const BLOCKS_MAX = 100;
const ENTRIES_DEFAULT = 10_000;
const ENTRIES_MAX = 1_000_000;

export interface TrimOptions {
  /** Position after the options. */
  at: number;
  strategy: 'none' | 'length' | 'id';
  isApproximate: boolean;
  lengthMax: number;
  minId: Id | undefined;
  /** −1: not given. */
  limit: number;
  policy: Policy | undefined;
  /** Position of IDMP or IDMPAUTO; 0: not given. */
  identityAt: number;
  createsStream: boolean;
  /** Form of XADD's id; none: `*`. */
  idForm: IdForm;
  /** XADD's id, as far as it was given. */
  id: Id | undefined;
}

/** Facts that decide which options exist. An import may give the id of an idempotent add. */
export type Dialect = Pick<CommandContext, 'old' | 'isImported'>;
export const OF_CLIENT: Dialect = { old: TODAY, isImported: false };
export const OF_IMPORT: Dialect = { old: TODAY, isImported: true };

/** Parses from argument 2 on. Returns errors as text. */
export function parseTrimOptions(args: Args, isAdd: boolean, { old, isImported }: Dialect): TrimOptions | string {
  const options: TrimOptions = {
    at: 2,
    strategy: 'none',
    isApproximate: false,
    lengthMax: 0,
    minId: undefined,
    limit: -1,
    policy: undefined,
    identityAt: 0,
    createsStream: true,
    idForm: IdForm.none,
    id: undefined,
  };
  for (; options.at < args.count; options.at++) {
    const i = options.at;
    const hasMore = i + 1 < args.count;
    if (isAdd && args.length(i) === 1 && args.bytes[args.start(i)] === 0x2a) break;
    if (hasMore && (args.is(i, 'MAXLEN') || args.is(i, 'MINID'))) {
      const error = parseStrategy(args, options);
      if (error !== undefined) return error;
    } else if (hasMore && args.is(i, 'LIMIT')) {
      options.limit = integerClamped(args, ++options.at);
      if (Number.isNaN(options.limit)) return Errors.notInteger;
      if (options.limit < 0) return negativeLimit;
    } else if (!old.trimLacksReferencePolicy && options.policy === undefined && policyAt(args, i) !== undefined)
      options.policy = policyAt(args, i);
    else if (!isAdd) return Errors.syntax;
    else if (args.is(i, 'NOMKSTREAM')) options.createsStream = false;
    else if (
      !old.xaddLacksIdempotence &&
      ((hasMore && args.is(i, 'IDMPAUTO')) || (i + 2 < args.count && args.is(i, 'IDMP')))
    ) {
      const error = parseIdentity(args, options);
      if (error !== undefined) return error;
    } else {
      options.id = newId();
      options.idForm = parseNewId(args.bytes, args.start(i), args.end(i), options.id);
      if (options.idForm === IdForm.none) return badId;
      if (options.identityAt !== 0 && !isImported) return givenId;
      break;
    }
  }
  if (options.strategy === 'none') return options.limit > 0 ? limitAlone : isAdd ? options : noStrategy;
  return options.limit >= 0 && !options.isApproximate ? limitExact : options;
}

/** Parses IDMP or IDMPAUTO. */
function parseIdentity(args: Args, options: TrimOptions): string | undefined {
  const i = options.at;
  const isAuto = args.is(i, 'IDMPAUTO');
  if (options.identityAt !== 0) return 'ERR syntax error, IDMP/IDMPAUTO specified multiple times';
  options.identityAt = i;
  options.at += isAuto ? 1 : 2;
  if (args.length(i + 1) === 0)
    return `ERR syntax error, ${isAuto ? 'IDMPAUTO' : 'IDMP'} requires a non-empty producer ID`;
  if (args.length(options.at) === 0) return 'ERR syntax error, IDMP requires a non-empty idempotent ID';
  return Math.max(args.length(i + 1), args.length(options.at)) > STREAM_ENTRY_BYTES_MAX ? tooLarge : undefined;
}

/** Parses MAXLEN or MINID. */
function parseStrategy(args: Args, options: TrimOptions): string | undefined {
  const isLength = args.is(options.at, 'MAXLEN');
  if (options.strategy !== 'none') return twoStrategies;
  let i = options.at + 1;
  const sign = i + 1 < args.count ? (args.is(i, '~') ? '~' : args.is(i, '=') ? '=' : undefined) : undefined;
  if (sign !== undefined) i++;
  options.isApproximate = sign === '~';
  options.at = i;
  options.strategy = isLength ? 'length' : 'id';
  if (isLength) {
    options.lengthMax = integerClamped(args, i);
    if (Number.isNaN(options.lengthMax)) return Errors.notInteger;
    return options.lengthMax < 0 ? negativeLength : undefined;
  }
  options.minId = idAt(args, i);
  return options.minId === undefined ? badId : undefined;
}

export function trimOf(context: CommandContext, { isApproximate, lengthMax, limit, minId }: TrimOptions): Trim {
  const { old, settings } = context;
  const entriesMax = settings['stream-node-max-entries'];
  const byDefault = entriesMax === 0 ? ENTRIES_DEFAULT : Math.min(BLOCKS_MAX * entriesMax, ENTRIES_MAX);
  return {
    lengthMax,
    minId,
    isApproximate,
    limit: limit >= 0 ? limit : isApproximate ? byDefault : 0,
    // Another cluster states which blocks it has dropped (trim.ts).
    keepsEmptiedBlock: old.trimKeepsEmptiedBlock || context.isFromCluster,
    // The source of an import ends there before Redis 8.12, and its entries must not be lost.
    endsInLastBlock: old.ackedTrimEndsInLastBlock || context.isImported,
  };
}
