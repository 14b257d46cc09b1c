// Commands GEOSEARCH, GEOSEARCHSTORE and the older GEORADIUS family: one search with arguments in different places.
import type { Args } from '../../resp/args.ts';
import { int32, integerClamped } from '../arguments.ts';
import { changeSteps, Steps } from '../common/visits.ts';
import type { CommandContext } from '../context.ts';
import { Errors } from '../errors.ts';
import type { Gauge } from '../growth/gauge.ts';
import { ZSET_MEMBER_BYTES } from '../growth/sizes.ts';
import { Members } from '../growth/values.ts';
import { parseScore, type Searcher } from '../zset/arguments.ts';
import { editZset, gaugedZset, readZset } from '../zset/values.ts';
import type { ZsetView } from '../zset/view.ts';
import { Area, cellsOf, distanceWithin } from './area.ts';
import { locate, Place, scoreOfCell } from './cells.ts';
import { Found, type Order } from './found.ts';
import { Polygon } from './polygon.ts';
import { parsePlace, parseUnit, replyDistance, replyPlace } from './values.ts';

const noMember = 'ERR could not decode requested zset member';
/** Members taken at a time. */
const BATCH = 256;

/** Arguments of a command. */
export interface SearchForm {
  /** Position of the sorted set. */
  readonly source: number;
  /** Arguments before the options: a place or member, then a radius; `option`: none. */
  readonly center: 'place' | 'member' | 'option';
  /** Position of the first option. */
  readonly options: number;
  /** Whether the result is stored: at a key given by an option, or always at the first argument. */
  readonly stores: 'never' | 'by option' | 'always';
}

class Query {
  readonly area = new Area();
  shape: 'radius' | 'box' | 'polygon' | undefined = undefined;
  withDistance = false;
  withHash = false;
  withPlace = false;
  order: Order = undefined;
  /** Most members; 0: all. */
  count = 0;
  any = false;
  /** Position of the destination key; 0: none. */
  storeAt = 0;
  storesDistances = false;
}

/** Returns errors as text. */
function parseRadius(args: Args, i: number, area: Area): string | undefined {
  const radius = parseScore(args, i);
  if (Number.isNaN(radius)) return 'ERR need numeric radius';
  if (radius < 0) return 'ERR radius cannot be negative';
  area.radius = radius;
  return parseUnit(args, i + 1, area);
}

function parseBox(args: Args, i: number, area: Area): string | undefined {
  const width = parseScore(args, i);
  if (Number.isNaN(width)) return 'ERR need numeric width';
  const height = parseScore(args, i + 1);
  if (Number.isNaN(height)) return 'ERR need numeric height';
  if (width < 0 || height < 0) return 'ERR height or width cannot be negative';
  area.radius = -1;
  area.width = width;
  area.height = height;
  return parseUnit(args, i + 2, area);
}

function centerOnMember(args: Args, i: number, view: ZsetView, area: Area): string | undefined {
  const score = view.scoreOf(args.bytes, args.start(i), args.end(i));
  if (Number.isNaN(score)) return noMember;
  locate(score, area.center);
  return undefined;
}

/** Number of arguments that an option takes, an error text, or undefined for an unknown option. */
type Option = number | string | undefined;

function replyOption(args: Args, i: number, query: Query): Option {
  if (args.is(i, 'WITHDIST')) query.withDistance = true;
  else if (args.is(i, 'WITHHASH')) query.withHash = true;
  else if (args.is(i, 'WITHCOORD')) query.withPlace = true;
  else if (args.is(i, 'ANY')) query.any = true;
  else if (args.is(i, 'ASC')) query.order = 'asc';
  else if (args.is(i, 'DESC')) query.order = 'desc';
  else if (args.is(i, 'COUNT') && i + 1 < args.count) {
    query.count = integerClamped(args, i + 1);
    if (Number.isNaN(query.count)) return Errors.notInteger;
    return query.count <= 0 ? 'ERR COUNT must be > 0' : 2;
  } else return undefined;
  return 1;
}

function storeOption(args: Args, i: number, stores: SearchForm['stores'], query: Query): Option {
  const isDistance = args.is(i, 'STOREDIST');
  if (stores === 'never' || !(isDistance || args.is(i, 'STORE'))) return undefined;
  if (stores === 'always') {
    query.storesDistances ||= isDistance;
    return isDistance ? 1 : undefined;
  }
  if (i + 1 === args.count) return undefined;
  query.storeAt = i + 1;
  query.storesDistances = isDistance;
  return 2;
}

/** Parses BYPOLYGON, which excludes all other options of the area: a polygon has its own centre. */
function polygonOption(args: Args, i: number, query: Query, centers: Set<string>): Option {
  const left = args.count - i - 1;
  if (!args.is(i, 'BYPOLYGON') || left < 2 || centers.size > 0 || (query.shape ?? 'polygon') !== 'polygon')
    return undefined;
  const count = int32(args, i + 1);
  if (typeof count === 'string') return 'ERR invalid number of vertices';
  if (count < 3 || 2 * count > left - 1) return 'ERR GEOSEARCH BYPOLYGON must have at least 3 vertices';
  const longitudes = new Float64Array(count);
  const latitudes = new Float64Array(count);
  for (let n = 0; n < count; n++) {
    const error = parsePlace(args, i + 2 + 2 * n, place);
    if (error !== undefined) return error;
    longitudes[n] = place.longitude;
    latitudes[n] = place.latitude;
  }
  query.shape = 'polygon';
  query.area.polygon = new Polygon(longitudes, latitudes);
  return 2 + 2 * count;
}

/** Parses FROMMEMBER or FROMLONLAT, BYRADIUS or BYBOX. Each may be repeated, but excludes its alternative. */
function areaOption(args: Args, i: number, view: ZsetView, query: Query, centers: Set<string>): Option {
  if (query.shape === 'polygon') return undefined;
  const { area } = query;
  const left = args.count - i - 1;
  if (args.is(i, 'FROMMEMBER') && left >= 1 && !centers.has('place')) {
    centers.add('member');
    return (view.size === 0 ? undefined : centerOnMember(args, i + 1, view, area)) ?? 2;
  }
  if (args.is(i, 'FROMLONLAT') && left >= 2 && !centers.has('member')) {
    centers.add('place');
    return parsePlace(args, i + 1, area.center) ?? 3;
  }
  if (args.is(i, 'BYRADIUS') && left >= 2 && query.shape !== 'box') {
    query.shape = 'radius';
    return parseRadius(args, i + 1, area) ?? 3;
  }
  if (args.is(i, 'BYBOX') && left >= 3 && query.shape !== 'radius') {
    query.shape = 'box';
    return parseBox(args, i + 1, area) ?? 4;
  }
  return undefined;
}

/** Parses the arguments before the options. */
function parseHead(args: Args, form: SearchForm, view: ZsetView, { area }: Query): string | undefined {
  if (form.center === 'place') return parsePlace(args, 2, area.center) ?? parseRadius(args, 4, area);
  // Redis checks only the options if the key is missing.
  if (form.center === 'option' || view.size === 0) return undefined;
  return centerOnMember(args, 2, view, area) ?? parseRadius(args, 3, area);
}

/** Returns errors as text. */
function parseQuery({ args, old }: Searcher, form: SearchForm, view: ZsetView): Query | string {
  const query = new Query();
  const error = parseHead(args, form, view, query);
  if (error !== undefined) return error;
  if (form.stores === 'always') query.storeAt = 1;
  const centers = new Set<string>();
  const takesPolygon = form.center === 'option' && !old.geosearchLacksPolygons;
  for (let i = form.options; i < args.count;) {
    const taken =
      replyOption(args, i, query) ??
      storeOption(args, i, form.stores, query) ??
      (form.center === 'option' ? areaOption(args, i, view, query, centers) : undefined) ??
      (takesPolygon ? polygonOption(args, i, query, centers) : undefined) ??
      Errors.syntax;
    if (typeof taken === 'string') return taken;
    i += taken;
  }
  if (query.storeAt !== 0 && (query.withDistance || query.withHash || query.withPlace)) {
    const what = form.stores === 'always' ? 'GEOSEARCHSTORE' : 'STORE option in GEORADIUS';
    return `ERR ${what} is not compatible with WITHDIST, WITHHASH and WITHCOORD options`;
  }
  query.area.polygon?.locateCenter(query.area.center, old);
  if (form.center === 'option' && query.shape !== 'polygon') {
    if (centers.size === 0) return `ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for ${args.latin1(0)}`;
    if (query.shape === undefined)
      return `ERR exactly one of BYRADIUS and BYBOX can be specified for ${args.latin1(0)}`;
  }
  return query.any && query.count === 0 ? 'ERR the ANY argument requires COUNT argument' : query;
}

const entries = new Uint32Array(BATCH);
const scores = new Float64Array(BATCH);
const place = new Place();

/** Steps of a script for finding the cells of an area, and for testing a member against a circle or a box. */
const AREA_STEPS = 400;
const TEST_STEPS = 10;

/** Adds members in the area, up to `sizeMax`. */
function collect(context: Searcher, view: ZsetView, area: Area, found: Found, sizeMax: number): void {
  // Each member is tested against every edge of a polygon, which takes two arguments.
  const testSteps = TEST_STEPS + (area.polygon === undefined ? 0 : context.args.count / 2);
  context.visit(AREA_STEPS);
  for (const cell of cellsOf(area, context.old)) {
    const from = view.countBelowScore(scoreOfCell(cell, false), false);
    let left = view.countBelowScore(scoreOfCell(cell, true), false) - from;
    if (left > 0) view.seek(from);
    while (left > 0) {
      const count = view.take(entries, scores, left);
      for (let i = 0; i < count; i++) {
        context.visit(testSteps);
        locate(scores[i]!, place);
        const distance = distanceWithin(area, place);
        if (distance < 0) continue;
        found.add(entries[i]!, distance);
        if (found.size >= sizeMax) return;
      }
      left -= count;
    }
  }
}

function search(context: Searcher, view: ZsetView, { area, any, count, order }: Query): Found {
  // COUNT wants the nearest, unless ANY is given.
  const sorted = order ?? (count > 0 && !any ? 'asc' : undefined);
  const found = new Found(sorted, count === 0 ? Infinity : count);
  if (view.size > 0) collect(context, view, area, found, any ? count : Infinity);
  if (sorted !== undefined) found.sort();
  return found;
}

function replyFound(context: CommandContext, view: ZsetView, query: Query, found: Found): void {
  const { reply } = context;
  const { withDistance, withHash, withPlace } = query;
  const parts = 1 + Number(withDistance) + Number(withHash) + Number(withPlace);
  reply.array(found.size);
  for (let i = 0; i < found.size; i++) {
    const entry = found.entry(i);
    const score = parts > 1 ? view.scoreOfEntry(entry) : 0;
    if (parts > 1) reply.array(parts);
    view.loadEntry(entry);
    reply.bulk(view.memberBytes, view.memberStart, view.memberEnd);
    if (withDistance) replyDistance(reply, found.distance(i) / query.area.unitM);
    if (withHash) reply.bigInteger(BigInt(Math.trunc(score)));
    if (!withPlace) continue;
    locate(score, place);
    replyPlace(context, place);
  }
}

/** Stores the result. The destination may be the source, so its record is released last. */
function store(context: CommandContext, view: ZsetView, query: Query, found: Found): void {
  const { db, reply } = context;
  const { storeAt, storesDistances, area } = query;
  const old = context.lookupWrite(storeAt);
  if (old !== 0) db.detach(old);
  const editor = editZset(context, storeAt, 0);
  if (!context.old.geoStoreLosesMinusZero) editor.keepMinusZeros();
  for (let i = 0; i < found.size; i++) {
    const entry = found.entry(i);
    const score = storesDistances ? found.distance(i) / area.unitM : view.scoreOfEntry(entry);
    view.loadEntry(entry);
    context.visit(Steps.change + changeSteps(view.memberEnd - view.memberStart));
    editor.set(score, view.memberBytes, view.memberStart, view.memberEnd);
  }
  editor.close();
  if (old !== 0) db.release(old);
  context.dirty += found.size > 0 ? found.size : Number(old !== 0);
  reply.integer(found.size);
}

/** Working memory of Found for each entry, while it doubles or sorts. */
const FOUND_BYTES = 48;

/** Bounds a stored result by searching: an area may hold any share of the members. */
export function searchGrowth(gauge: Gauge, form: SearchForm): number {
  const view = gaugedZset(gauge, form.source);
  const query = parseQuery(gauge, form, view);
  if (typeof query === 'string' || query.storeAt === 0) return 0;
  const found = search(gauge, view, query);
  const members = new Members();
  for (let i = 0; i < found.size; i++) {
    view.loadEntry(found.entry(i));
    members.add(view.memberEnd - view.memberStart);
  }
  gauge.borrow(found.size * FOUND_BYTES);
  return members.storedBytes(gauge, ZSET_MEMBER_BYTES);
}

export function handleSearch(context: CommandContext, form: SearchForm): void {
  const { reply } = context;
  const view = readZset(context, form.source);
  if (view === undefined) return;
  const query = parseQuery(context, form, view);
  if (typeof query === 'string') return reply.error(query);
  const found = search(context, view, query);
  if (query.storeAt === 0) replyFound(context, view, query, found);
  else store(context, view, query, found);
}
