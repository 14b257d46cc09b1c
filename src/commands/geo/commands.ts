// Commands GEOADD, GEODIST, GEOHASH and GEOPOS, and declarations of the searches. A place is a score in a sorted set
// (cells.ts).
import type { Args } from '../../resp/args.ts';
import type { CommandContext } from '../context.ts';
import { storeEvents, eventThenDel } from '../effects/events.ts';
import { asSent, wholeKeys } from '../effects/propagation.ts';
import { Errors } from '../errors.ts';
import { family, ONE_KEY, type CommandSpec } from '../spec.ts';
import { addingMembers, editZset, isZset, MEMBER_BYTES_MAX, memberTooLong, readZset } from '../zset/values.ts';
import { distance } from './area.ts';
import { geohashOf, locate, Place, scoreAt } from './cells.ts';
import { handleSearch, type SearchForm, searchGrowth } from './search.ts';
import { parsePlace, parseUnit, replyDistance, replyPlace } from './values.ts';

const place = new Place();
const other = new Place();

/** Options of GEOADD, set by `parseAdd`. Reused. */
const options = { nx: false, xx: false, ch: false, first: 2 };

/** Returns errors as text. */
function parseAdd(args: Args): string | undefined {
  options.nx = options.xx = options.ch = false;
  let i = 2;
  for (; i < args.count; i++) {
    if (args.is(i, 'NX')) options.nx = true;
    else if (args.is(i, 'XX')) options.xx = true;
    else if (args.is(i, 'CH')) options.ch = true;
    else break;
  }
  options.first = i;
  if (i === args.count || (args.count - i) % 3 !== 0 || (options.nx && options.xx)) return Errors.syntax;
  for (; i < args.count; i += 3) {
    const error = parsePlace(args, i, place);
    if (error !== undefined) return error;
    if (args.length(i + 2) > MEMBER_BYTES_MAX) return memberTooLong;
  }
  return undefined;
}

function handleGeoadd(context: CommandContext): void {
  const { args, reply } = context;
  const error = parseAdd(args);
  if (error !== undefined) return reply.error(error);
  const key = context.lookupWrite(1);
  if (key !== 0 && !isZset(context, key)) return;
  const { nx, xx, ch, first } = options;
  const editor = editZset(context, 1, key);
  if (context.hasRedis8Forms) editor.expect((args.count - first) / 3);
  let added = 0;
  let updated = 0;
  for (let i = first; i < args.count; i += 3) {
    parsePlace(args, i, place);
    const score = scoreAt(place.longitude, place.latitude);
    const old = editor.find(args.bytes, args.start(i + 2), args.end(i + 2));
    const isNew = Number.isNaN(old);
    if (isNew ? xx : nx || score === old) continue;
    if (isNew) added++;
    else updated++;
    editor.set(score, args.bytes, args.start(i + 2), args.end(i + 2));
  }
  editor.close();
  context.dirty += added + updated;
  reply.integer(ch ? added + updated : added);
}

/** Calls `found` for each member after setting `place`, or `missing` if there is none. */
function replyEach(context: CommandContext, found: () => void, missing: () => void): void {
  const { args, reply } = context;
  const view = readZset(context, 1);
  if (view === undefined) return;
  reply.array(args.count - 2);
  for (let i = 2; i < args.count; i++) {
    const score = view.scoreOf(args.bytes, args.start(i), args.end(i));
    if (Number.isNaN(score)) missing();
    else {
      locate(score, place);
      found();
    }
  }
}

function handleGeohash(context: CommandContext): void {
  const { reply } = context;
  replyEach(
    context,
    () => reply.bulkText(geohashOf(place)),
    () => reply.null(),
  );
}

function handleGeopos(context: CommandContext): void {
  const { reply } = context;
  replyEach(
    context,
    () => replyPlace(context, place),
    () => reply.nullArray(),
  );
}

function handleGeodist(context: CommandContext): void {
  const { args, reply } = context;
  const unit = { unitM: 1 };
  const error = args.count > 5 ? Errors.syntax : args.count === 5 ? parseUnit(args, 4, unit) : undefined;
  if (error !== undefined) return reply.error(error);
  const view = readZset(context, 1);
  if (view === undefined) return;
  const from = view.scoreOf(args.bytes, args.start(2), args.end(2));
  const to = view.scoreOf(args.bytes, args.start(3), args.end(3));
  if (Number.isNaN(from) || Number.isNaN(to)) return reply.null();
  locate(from, place);
  locate(to, other);
  replyDistance(reply, distance(place.longitude, place.latitude, other.longitude, other.latitude) / unit.unitM);
}
const searchCost = 'O(N+log(M)) with N members in the cells around the area and M in the set';

/** Returns the position of the destination of GEORADIUS, by its last STORE or STOREDIST; 0: none. */
function storeKeyAt(args: Args): number {
  let at = 0;
  for (let i = 5; i + 1 < args.count; i++) if (args.is(i, 'STORE') || args.is(i, 'STOREDIST')) at = ++i;
  return at;
}

function pushRadiusKeys(args: Args, push: (position: number) => void): void {
  push(1);
  const at = storeKeyAt(args);
  if (at !== 0) push(at);
}

const AROUND_PLACE: SearchForm = { source: 1, center: 'place', options: 6, stores: 'by option' };
const AROUND_MEMBER: SearchForm = { source: 1, center: 'member', options: 5, stores: 'by option' };
const STORING: SearchForm = { source: 2, center: 'option', options: 3, stores: 'always' };

const command = family({ group: 'geo', categories: ['geo'], keys: ONE_KEY, since: '3.2.0', complexity: searchCost });

export const geoCommands: readonly CommandSpec[] = [
  command('geoadd', {
    usage: 'key [NX|XX] [CH] (longitude:double latitude:double member)...',
    arity: -5,
    flags: ['write', 'denyoom'],
    keyFlags: ['RW', 'update'],
    summary: 'Adds members to a sorted set whose scores are places, or moves them',
    complexity: 'O(log(N)) for each member, where N is the number of members in the set',
    validate: parseAdd,
    grows: (gauge) => addingMembers(gauge, Math.floor((gauge.args.count - 2) / 3)),
    propagates: asSent,
    events: eventThenDel('z', 'zadd'),
    handler: handleGeoadd,
  }),
  command('geodist', {
    usage: 'key member1 member2 [M|KM|FT|MI]',
    arity: -4,
    flags: ['readonly'],
    keyFlags: ['RO', 'access'],
    summary: 'Returns how far two members are from each other',
    complexity: 'O(1)',
    handler: handleGeodist,
  }),
  command('geohash', {
    usage: 'key [member...]',
    arity: -2,
    flags: ['readonly'],
    keyFlags: ['RO', 'access'],
    summary: "Returns members' places as geohashes",
    complexity: 'O(1) for each member',
    handler: handleGeohash,
  }),
  command('geopos', {
    usage: 'key [member...]',
    arity: -2,
    flags: ['readonly'],
    keyFlags: ['RO', 'access'],
    summary: "Returns members' longitudes and latitudes",
    complexity: 'O(1) for each member',
    handler: handleGeopos,
  }),
  command('georadius', {
    usage:
      'key longitude:double latitude:double radius:double (M|KM|FT|MI) [WITHCOORD] [WITHDIST] [WITHHASH] [COUNT count [ANY]] [ASC|DESC] [STORE key|STOREDIST key]',
    arity: -6,
    flags: ['write', 'denyoom', 'movablekeys'],
    keysFrom: pushRadiusKeys,
    keywordSpecs: [
      { keyword: 'STORE', from: 6 },
      { keyword: 'STOREDIST', from: 6 },
    ],
    keyFlags: ['RO', 'access', '/', 'OW', 'update', '/', 'OW', 'update'],
    summary: 'Returns members within a distance from a place, or stores them',
    readsWhen: (args) => storeKeyAt(args) === 0,
    grows: (gauge) => searchGrowth(gauge, AROUND_PLACE),
    propagates: wholeKeys,
    events: storeEvents('z', 'georadiusstore'),
    handler: (context) => handleSearch(context, AROUND_PLACE),
  }),
  command('georadius_ro', {
    usage:
      'key longitude:double latitude:double radius:double (M|KM|FT|MI) [WITHCOORD] [WITHDIST] [WITHHASH] [COUNT count [ANY]] [ASC|DESC]',
    arity: -6,
    flags: ['readonly'],
    keyFlags: ['RO', 'access'],
    since: '3.2.10',
    summary: 'Returns members within a distance from a place',
    handler: (context) => handleSearch(context, { source: 1, center: 'place', options: 6, stores: 'never' }),
  }),
  command('georadiusbymember', {
    usage:
      'key member radius:double (M|KM|FT|MI) [WITHCOORD] [WITHDIST] [WITHHASH] [COUNT count [ANY]] [ASC|DESC] [STORE key|STOREDIST key]',
    arity: -5,
    flags: ['write', 'denyoom', 'movablekeys'],
    keysFrom: pushRadiusKeys,
    keywordSpecs: [
      { keyword: 'STORE', from: 5 },
      { keyword: 'STOREDIST', from: 5 },
    ],
    keyFlags: ['RO', 'access', '/', 'OW', 'update', '/', 'OW', 'update'],
    summary: 'Returns members within a distance from one of them, or stores them',
    readsWhen: (args) => storeKeyAt(args) === 0,
    grows: (gauge) => searchGrowth(gauge, AROUND_MEMBER),
    propagates: wholeKeys,
    events: storeEvents('z', 'georadiusstore'),
    handler: (context) => handleSearch(context, AROUND_MEMBER),
  }),
  command('georadiusbymember_ro', {
    usage: 'key member radius:double (M|KM|FT|MI) [WITHCOORD] [WITHDIST] [WITHHASH] [COUNT count [ANY]] [ASC|DESC]',
    arity: -5,
    flags: ['readonly'],
    keyFlags: ['RO', 'access'],
    since: '3.2.10',
    summary: 'Returns members within a distance from one of them',
    handler: (context) => handleSearch(context, { source: 1, center: 'member', options: 5, stores: 'never' }),
  }),
  command('geosearch', {
    usage:
      'key ((FROMMEMBER member|FROMLONLAT longitude:double latitude:double) (BYRADIUS radius:double (M|KM|FT|MI)|BYBOX width:double height:double (M|KM|FT|MI))|BYPOLYGON num-vertices:int (longitude:double latitude:double)...) [ASC|DESC] [COUNT count [ANY]] [WITHCOORD] [WITHDIST] [WITHHASH]',
    arity: -7,
    flags: ['readonly'],
    keyFlags: ['RO', 'access'],
    since: '6.2.0',
    summary: 'Returns members within a circle, a box or a polygon',
    handler: (context) => handleSearch(context, { source: 1, center: 'option', options: 2, stores: 'never' }),
  }),
  command('geosearchstore', {
    usage:
      'destination:key source:key ((FROMMEMBER member|FROMLONLAT longitude:double latitude:double) (BYRADIUS radius:double (M|KM|FT|MI)|BYBOX width:double height:double (M|KM|FT|MI))|BYPOLYGON num-vertices:int (longitude:double latitude:double)...) [ASC|DESC] [COUNT count [ANY]] [STOREDIST]',
    arity: -8,
    flags: ['write', 'denyoom'],
    keys: { first: 1, last: 2, step: 1 },
    keyFlags: ['OW', 'update', '/', 'RO', 'access'],
    since: '6.2.0',
    summary: 'Stores members within a circle, a box or a polygon under another key',
    grows: (gauge) => searchGrowth(gauge, STORING),
    propagates: wholeKeys,
    events: storeEvents('z', 'geosearchstore'),
    handler: (context) => handleSearch(context, STORING),
  }),
];
