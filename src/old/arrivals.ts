// Machine versions in which commands and types of values arrived. Whatever is not named here is taken by every log.
//
// A node refuses a command that its log lacks before logging it. But inside a transaction or a script such commands
// have reached old logs and were refused at apply, so no line here may ever go.

type Names = Readonly<Record<number, string>>;

// HOLDFAST SNAPSHOTTERLOGIN is here because records of an older log cannot name the user that it gives.
const COMMANDS: Names = {
  2: `bitfield bitop blmove blmpop blpop brpop brpoplpush bzmpop bzpopmax bzpopmin geoadd georadius georadiusbymember
    geosearchstore linsert lmove lmpop lpop lpush lpushx lrem lset ltrim pfadd pfdebug pfmerge restore rpop rpoplpush
    rpush rpushx sadd sdiffstore setbit sinterstore smove sort spop srem sunionstore`,
  3: `acl|deluser acl|load acl|setuser eval eval_ro evalsha evalsha_ro fcall function|delete function|load
    function|restore hexpire hexpireat hgetdel hgetex holdfast|imported hpersist hpexpire hpexpireat hsetex script
    script|debug script|exists script|flush script|help script|kill script|load xack xadd xautoclaim xclaim xdel
    xgroup xgroup|create xgroup|createconsumer xgroup|delconsumer xgroup|destroy xgroup|help xgroup|setid
    xinfo|consumers xinfo|groups xinfo|stream xlen xpending xrange xread xreadgroup xrevrange xsetid xtrim`,
  5: `bf.add bf.card bf.debug bf.exists bf.info bf.insert bf.loadchunk bf.madd bf.mexists bf.reserve bf.scandump
    client|capa client|maint_notifications cluster|myshardid cluster|slot-stats commandlog commandlog|get
    commandlog|help commandlog|len commandlog|reset delex delifeq digest holdfast|changes holdfast|once hotkeys
    hotkeys|get hotkeys|help hotkeys|reset hotkeys|start hotkeys|stop increx msetex script|show waitaof xackdel
    xcfgset xdelex xidmprecord xnack`,
  6: `holdfast|follow holdfast|following holdfast|handover holdfast|link holdfast|moveslots holdfast|promote
    holdfast|pull holdfast|receive holdfast|shardask holdfast|shardlogin holdfast|shardmark holdfast|shards
    holdfast|shardtake holdfast|slots holdfast|snapshotterlogin holdfast|step holdfast|takeslots memcached
    memcached|count memcached|fetch memcached|flags memcached|flush memcached|help memcached|read memcached|remove
    memcached|store memcached|vivify`,
  7: 'holdfast|effect holdfast|install holdfast|part',
  8: 'holdfast|removeshard holdfast|replaceshard',
  10: `ft._list ft.aggregate ft.aliasadd ft.aliasdel ft.aliasupdate ft.alter ft.create ft.dropindex ft.info ft.search
    holdfast|searchpart holdfast|searchpurge json.arrappend json.arrindex json.arrinsert json.arrlen json.arrpop
    json.arrtrim json.clear json.debug json.debug|depth json.debug|fields json.debug|help json.debug|memory json.del
    json.forget json.get json.merge json.mget json.mset json.numincrby json.nummultby json.objkeys json.objlen
    json.resp json.set json.strappend json.strlen json.toggle json.type`,
  12: `ft.cursor ft.cursor|del ft.cursor|read ft.drop ft.hybrid ft.sugadd ft.sugdel ft.sugget ft.suglen ft.tagvals
    holdfast|searchrows`,
  18: 'holdfast|atomic holdfast|cutover holdfast|pause holdfast|writable',
};

/** Commands that ran outside the log before. The version is that of their form as a write. */
const WRITES: Names = { 3: 'publish spublish', 4: 'debug' };

/** Types of modules, by the names that TYPE gives. */
const TYPES: Names = { 5: 'MBbloom--', 10: 'ReJSON-RL', 12: 'trietype0' };

const versionsOf = (names: Names): ReadonlyMap<string, number> =>
  new Map(Object.entries(names).flatMap(([version, list]) => list.split(/\s+/).map((name) => [name, Number(version)])));

export const COMMAND_VERSIONS = versionsOf(COMMANDS);
export const WRITE_VERSIONS = versionsOf(WRITES);
export const TYPE_VERSIONS = versionsOf(TYPES);

/** Log of one machine version, such as `Old` (old.ts). */
interface Log {
  readonly version: number;
}

/** Returns the first version with this command: "lpush", or "xgroup|create" for a subcommand. */
export const commandVersion = (name: string, isWrite: boolean): number =>
  (isWrite ? WRITE_VERSIONS.get(name) : undefined) ?? COMMAND_VERSIONS.get(name) ?? 1;

export const lacksCommand = ({ version }: Log, name: string, isWrite: boolean): boolean =>
  version < commandVersion(name, isWrite);

export const lacksSomeCommand = ({ version }: Log): boolean =>
  [...COMMAND_VERSIONS.values(), ...WRITE_VERSIONS.values()].some((first) => version < first);

/** Returns whether the log must get no record of the kind `absent`. */
export const lacksAbsentRecords = ({ version }: Log): boolean => version < 18;

export const lacksType = ({ version }: Log, name: string): boolean => version < (TYPE_VERSIONS.get(name) ?? 1);
