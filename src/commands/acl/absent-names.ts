// Commands and categories of Redis 8.8 and its bundled modules that this build lacks. ACL rules may name them, so that
// rules written for Redis load. Such a rule is stored as text and has no effect until a release has the command.
//
// Only checks before the log and the display of rules read these lists. Apply takes any name, so they need no machine
// version. Remove a name when its command is added.

const prefixed = (prefix: string, names: string): string[] => names.split(' ').map((name) => prefix + name);

/** Full names, such as "failover" and "cluster|migration". */
export const ABSENT_COMMANDS: ReadonlySet<string> = new Set([
  ...prefixed('', 'failover restore-asking trimslots cluster|migration cluster|syncslots'),
  ...prefixed('ar', 'count del delrange get getrange grep info insert lastitems len mget mset next op ring scan'),
  ...prefixed('ar', 'seek set'),
  ...prefixed('v', 'add card dim emb getattr info ismember links randmember range rem setattr sim'),
  ...prefixed('cf.', 'add addnx compact count debug del exists info insert insertnx loadchunk mexists reserve'),
  ...prefixed('cf.', 'scandump'),
  ...prefixed('cms.', 'incrby info initbydim initbyprob merge query'),
  ...prefixed('topk.', 'add count incrby info list query reserve'),
  ...prefixed('tdigest.', 'add byrank byrevrank cdf create info max merge min quantile rank reset revrank'),
  ...prefixed('tdigest.', 'trimmed_mean'),
  'json.numpowby',
  ...prefixed('ts.', 'add alter create createrule decrby del deleterule get incrby info madd mget mrange mrevrange'),
  ...prefixed('ts.', 'queryindex range revrange'),
  ...prefixed('timeseries.', 'clusterset refreshcluster'),
  ...prefixed('ft.', 'add del dictadd dictdel dictdump'),
  ...prefixed('ft.', 'explain explaincli get mget profile safeadd spellcheck'),
  ...prefixed('ft.', 'synadd syndump synupdate'),
  ...prefixed('ft.', 'config config|get config|help config|set cursor|gc cursor|profile'),
  ...prefixed('ft._', 'aliasaddifnx aliasdelifx alterifnx createifnx dropifx dropindexifx'),
  ...prefixed('_ft.', 'config config|get config|help config|set debug'),
  ...prefixed('search.', 'clusterinfo clusterrefresh clusterset'),
]);

export const ABSENT_CONTAINERS: ReadonlySet<string> = new Set(
  [...ABSENT_COMMANDS].filter((name) => name.includes('|')).map((name) => name.slice(0, name.indexOf('|'))),
);

export const ABSENT_CATEGORIES: readonly string[] = ['array', 'cuckoo', 'cms', 'topk', 'tdigest', 'timeseries'];

/** Returns whether a rule such as "+@json" or "+failover|abort" is about something absent. */
export function namesAbsent(rule: string): boolean {
  const name = rule.slice(1);
  if (name.startsWith('@')) return ABSENT_CATEGORIES.includes(name.slice(1));
  return ABSENT_COMMANDS.has(name) || ABSENT_COMMANDS.has(name.split('|')[0]!);
}
