// Configuration in force on this node, for CONFIG GET, SET and REWRITE.
//
// Invariants:
// - `values` changes only through `apply`: all local directives of a CONFIG SET or none.
// - Replicated settings are read from the machine. `values` seeds them: at bootstrap, or when the log reaches the
//   machine version that a newer setting needs. Until then, that setting belongs to this node alone. Later, only a
//   changed line reaches the machine (changed-lines.ts).
import { must } from '../../base/assert.ts';
import { errorText } from '../../base/errors.ts';
import { DESCRIPTORS_KEPT } from '../../base/limits.ts';
import { isBelowFloor } from '../../base/machine-version.ts';
import {
  ADMIN_SCOPES,
  assignSetting,
  isJointSetting,
  isSettingAt,
  isTextSetting,
  POPS_AUTO,
  REPLICATED_SETTING_NAMES,
  REPLICATED_SETTING_KEYWORDS,
  ReplicatedSettings,
  type AdminScope,
  type JointSettingName,
  type MaxmemoryPolicy,
  type ReplicatedSettingName,
  type SettingList,
  type SettingValue,
  UNDECIDED,
  YES,
} from '../../base/replicated-settings.ts';
import { globMatchText } from '../../commands/common/glob.ts';
import { oldAt } from '../../old/old.ts';
import { hasOwnStore, prepareRewrite, type ConfigFiles, type LoadedConfig } from './config-file.ts';
import type { Parsed } from './config-kinds.ts';
import {
  DIRECTIVE_NAMES,
  directive,
  directiveNamed,
  directiveNamesAndAliases,
  type ConfigMistake,
  type ConfigValues,
  type DirectiveName,
} from './directives.ts';
import { fateAtRunTime, isAlsoTakenAtRunTime } from './redis-directives.ts';
import { relationMistakes } from './relations.ts';

/** CONFIG SET that passed all checks. */
export interface ConfigChange {
  readonly local: Partial<ConfigValues>;
  /** Settings to log, in this order. */
  readonly replicated: ReadonlyArray<readonly [ReplicatedSettingName, SettingValue]>;
  /** Redis's directives without a meaning here, and values that ask for less than Holdfast does. */
  readonly passedOver: ReadonlyArray<readonly [string, string]>;
}

export type ConfigListener = (changed: ReadonlySet<DirectiveName>, values: Readonly<ConfigValues>) => void;

/** Replicated settings in force, and the machine version, which decides which settings those are. */
export interface ClusterSettings {
  readonly settings: Readonly<ReplicatedSettings>;
  readonly version: number;
}

/** Keeps the note of the replicated settings and the users that this node's configuration gives (changed-lines.ts). */
export interface LineKeeper {
  /** True until the lines that were changed before this start are judged, or a try to log them has failed. */
  readonly isLogging: boolean;
  /** Calls `write`, after which the configuration gives these settings. Throws if the file was not written. */
  rewrite(settings: SettingList, write: () => void): void;
  /** Calls `write`, which replaces the aclfile. Throws if the file was not written. */
  saveUsers(write: () => void): void;
  /** Slow hash of the requirepass that this node lacks, and had before or has heard of, while that password guards it. */
  readonly lostPassword: string | undefined;
  /** True while a new member without a requirepass has data, and has yet to hear whether the others have one. */
  readonly awaitsPassword: boolean;
}

const IMMUTABLE = "can't set immutable config";
/** Fixed directives that Redis refuses to change with the same words. */
const IMMUTABLE_IN_REDIS: ReadonlySet<DirectiveName> = new Set(['daemonize', 'replicaof', 'supervised']);

const NAMES_FILE = /^(tls|token)-.*-(file|dir)$/;

/** Returns a directive's value as the machine has it: a keyword as its index, and a text as its bytes in UTF-8. */
function settingOf(name: ReplicatedSettingName, value: SettingValue | boolean): SettingValue {
  if (typeof value !== 'string') return Number(value);
  if (isTextSetting(name)) return Buffer.from(value).toString('latin1');
  return must(REPLICATED_SETTING_KEYWORDS[name], `${name} has words`).indexOf(value);
}

/** Returns the replicated settings that a configuration names. */
const settingsIn = ({ values, sources }: Pick<LoadedConfig, 'values' | 'sources'>): SettingList =>
  REPLICATED_SETTING_NAMES.filter((name) => sources.has(name)).map((name) => [name, settingOf(name, values[name])]);

/** These settings have no effect on one node alone, so an older log refuses them. */
const NEVER_LOCAL = [
  'reply-forms',
  'search-approximate',
  'admin-scope',
  'reliable-pops',
  'snapshot-retention',
  'backup-encryption',
  'memcached-database',
] as const;
const isNeverLocal = (name: DirectiveName): name is (typeof NEVER_LOCAL)[number] =>
  NEVER_LOCAL.some((one) => one === name);

const isReplicated = (name: DirectiveName): name is ReplicatedSettingName & DirectiveName =>
  directive(name).scope === 'replicated';

/** Returns how many clients fit into a process with this many descriptors. */
export function clientsOf(descriptors: number): number {
  return Math.max(descriptors - DESCRIPTORS_KEPT, Math.floor(descriptors / 4), 1);
}

export class Config {
  readonly #values: ConfigValues;
  readonly #file: string | undefined;
  readonly files: ConfigFiles;
  /** Users from the configuration or its aclfile, a line each. */
  readonly users: readonly string[];
  /** Users that variables or flags give. They cannot change while the node runs. */
  readonly usersAboveFile: readonly string[];
  readonly #cluster: () => ClusterSettings;
  /** Directives set in the file, the environment or the command line. */
  readonly #given: ReadonlySet<DirectiveName>;
  /** Replicated settings among them, with their values at the start. */
  readonly givenSettings: SettingList;
  readonly #aboveFile: ReadonlySet<string>;
  lineKeeper: LineKeeper | undefined;
  /** Values that the environment gave, as CONFIG GET shows them. */
  readonly #ofEnvironment: ReadonlyMap<DirectiveName, string>;
  readonly #listeners: ConfigListener[] = [];
  /** Values for directives without a meaning here, since programs read back what they set. */
  readonly #passedOver: Map<string, string>;
  #clientsMax = Infinity;
  #startingPassword: string;
  /** Value of `log-disk-bytes-max` if the disk decided it. */
  readonly #logDiskBytesFollowed: number | undefined;
  /** Checks changes that only the system can judge, such as TLS files. */
  verify: (changed: Partial<ConfigValues>, values: Readonly<ConfigValues>) => ConfigMistake | undefined = () =>
    undefined;
  /** True also for the node's own store. */
  readonly hasObjectStore: boolean;
  /** True if snapshots are made, and kept in the data directory. */
  readonly keepsSnapshots: boolean;

  /** `cluster`: the machine; undefined: settings come from the file. */
  constructor(loaded: LoadedConfig, files: ConfigFiles, cluster?: ClusterSettings) {
    this.#values = { ...loaded.values };
    this.#file = loaded.file;
    this.#passedOver = new Map(loaded.ignoredValues);
    this.#startingPassword = loaded.values.requirepass;
    this.hasObjectStore = loaded.values['object-store'] !== '' || hasOwnStore(loaded);
    this.keepsSnapshots = hasOwnStore(loaded) && loaded.values.snapshotter;
    this.files = files;
    this.users = loaded.users;
    this.usersAboveFile = loaded.usersAboveFile;
    this.#given = new Set(loaded.sources.keys());
    this.givenSettings = settingsIn(loaded);
    this.#aboveFile = loaded.aboveFile;
    this.#ofEnvironment = new Map(
      [...loaded.ofEnvironment].map((name) => [name, directive(name).format(loaded.values[name])]),
    );
    this.#logDiskBytesFollowed = this.#given.has('log-disk-bytes-max') ? undefined : this.#values['log-disk-bytes-max'];
    this.#cluster = () => cluster ?? { settings: this.seed(), version: 1 };
  }

  get values(): Readonly<ConfigValues> {
    return this.#values;
  }

  get file(): string {
    return this.#file ?? '';
  }

  /** Returns the replicated settings from the file, for bootstrap. */
  seed(): ReplicatedSettings {
    const settings = new ReplicatedSettings();
    for (const name of REPLICATED_SETTING_NAMES) assignSetting(settings, name, settingOf(name, this.#values[name]));
    return settings;
  }

  /** Returns whether the value is the cluster's: the log has reached the machine version that it needs. */
  #isShared(name: DirectiveName): name is ReplicatedSettingName & DirectiveName {
    return isReplicated(name) && isSettingAt(this.#cluster().version, name);
  }

  /** Returns whether the cluster's value is in force here. A shard is in cluster mode whatever its log began as. */
  #isDecided(name: DirectiveName): name is ReplicatedSettingName & DirectiveName {
    if (!this.#isShared(name) || (name === 'cluster-enabled' && this.#values.shard !== '')) return false;
    return !isJointSetting(name) || this.#cluster().settings[name] !== UNDECIDED;
  }

  isGiven(name: DirectiveName): boolean {
    return this.#given.has(name);
  }

  /** Returns whether the value is that of a variable or a flag, whatever the file says. */
  isAboveFile(name: DirectiveName): boolean {
    return this.#aboveFile.has(name);
  }

  /** Returns the value in force. Requests ask, so this goes without the lookups of `#current`. */
  joint(name: Exclude<JointSettingName, 'backup-encryption'>): number {
    const value = this.#cluster().settings[name];
    return value === UNDECIDED ? Number(this.#values[name]) : value;
  }

  get clusterEnabled(): boolean {
    return this.joint('cluster-enabled') === YES || this.#values.shard !== '';
  }

  get maxmemory(): number {
    // Every write asks, so this goes without the lookups by name of `#current`.
    const { settings, version } = this.#cluster();
    return isBelowFloor(version) ? this.#values.maxmemory : settings.maxmemory;
  }

  get maxmemoryPolicy(): MaxmemoryPolicy {
    return this.#current('maxmemory-policy') as MaxmemoryPolicy;
  }

  get maxmemorySamples(): number {
    return this.#current('maxmemory-samples') as number;
  }

  /**
   * Returns the scope in force. That is `node` until the log has the setting, whatever the file says, and always in
   * cluster mode, whose tools visit each node.
   */
  get adminScope(): AdminScope {
    if (this.clusterEnabled || !this.#isShared('admin-scope')) return 'node';
    return must(ADMIN_SCOPES[this.#cluster().settings['admin-scope']], 'admin-scope is in its range');
  }

  /** Returns the requirepass with which this node would start again, as far as it knows. */
  get startingPassword(): string {
    return this.#startingPassword;
  }

  /** Returns the directives whose given value differs from the cluster's. */
  overruled(): Array<{ readonly directive: string; readonly given: string; readonly inForce: string }> {
    return [...this.#given]
      .filter((name) => this.#isDecided(name))
      .map((name) => ({
        directive: name,
        given: directive(name).format(this.#values[name]),
        inForce: directive(name).format(this.#current(name)),
      }))
      .filter(({ given, inForce }) => given !== inForce);
  }

  /** Limits maxclients to the room in a process with this many descriptors. Returns whether that lowered it. */
  limitClients(descriptors: number): boolean {
    this.#clientsMax = clientsOf(descriptors);
    if (this.#values.maxclients <= this.#clientsMax) return false;
    this.#values.maxclients = this.#clientsMax;
    return true;
  }

  /** Calls the listener after each change of local directives, with all that changed together. */
  onChange(listener: ConfigListener): void {
    this.#listeners.push(listener);
  }

  #current(name: DirectiveName): unknown {
    if (!this.#isDecided(name)) return this.#values[name];
    const value = this.#cluster().settings[name];
    if (typeof this.#values[name] === 'boolean') return value === YES;
    if (typeof value === 'string') return Buffer.from(value, 'latin1').toString();
    return REPLICATED_SETTING_KEYWORDS[name]?.[value] ?? value;
  }

  /**
   * Answers CONFIG GET. Names stand as the client wrote them, or as declared if a pattern matched. No pattern matches a
   * secret, since exporters publish whatever `*` gives.
   */
  get(patterns: readonly string[], hasAllRights = false): Array<readonly [string, string]> {
    const found = new Map<string, string>();
    const show = (shown: string, name: DirectiveName): void => {
      if (!found.has(shown)) found.set(shown, this.#shown(name));
    };
    for (const pattern of patterns) {
      if (!/[[*?]/.test(pattern)) {
        const name = directiveNamed(pattern);
        const passedOver = this.#passedOver.get(name ?? pattern.toLowerCase());
        if (name !== undefined && directive(name).sensitive && !hasAllRights) continue;
        if (passedOver !== undefined) found.set(pattern, passedOver);
        else if (name !== undefined) show(pattern, name);
        continue;
      }
      for (const [known, name] of directiveNamesAndAliases()) {
        if (!directive(name).hidden && !directive(name).sensitive && globMatchText(pattern, known, true))
          show(known, name);
      }
      for (const [name, value] of this.#passedOver) if (globMatchText(pattern, name, true)) found.set(name, value);
    }
    return [...found];
  }

  /** Returns true for `reliable-pops` until the cluster's upgrade is finished. */
  #lacksAuto(name: DirectiveName): boolean {
    return name === 'reliable-pops' && oldAt(this.#cluster().version).popsLackAuto;
  }

  #shown(name: DirectiveName): string {
    const value = this.#current(name);
    return value === '' && this.#lacksAuto(name) ? '' : directive(name).format(value);
  }

  /** Checks a whole CONFIG SET before anything changes. A string is the error reply. */
  check(pairs: ReadonlyArray<readonly [string, string]>): ConfigChange | string {
    const own: Array<readonly [name: DirectiveName, text: string]> = [];
    const passedOver = new Map<string, string>();
    const named = new Set<string>();
    let refused: string | undefined;
    for (const [given, text] of pairs) {
      const name = directiveNamed(given);
      const lower = given.toLowerCase();
      const identity = name ?? lower;
      if (named.has(identity)) refused ??= failed(given, 'duplicate parameter');
      named.add(identity);
      if (name !== undefined) {
        if (!directive(name).runtime && !this.#isInForce(name, text)) refused ??= failed(given, IMMUTABLE);
        own.push([name, text]);
        continue;
      }
      const fate = fateAtRunTime(given, text);
      if (fate.kind === 'unknown')
        return refused ?? `ERR Unknown option or number of arguments for CONFIG SET - '${given}'`;
      // Tools set again all that CONFIG GET returned, and that includes the values of the file.
      if (fate.kind === 'refused' && text !== this.#passedOver.get(lower))
        refused ??= failed(given, `Holdfast does not support this Redis directive: ${fate.why}`);
      passedOver.set(lower, text);
    }
    if (refused !== undefined) return refused;
    const local: Partial<ConfigValues> = {};
    const values = { ...this.#values };
    const replicated: Array<readonly [ReplicatedSettingName, SettingValue]> = [];
    for (const [name, text] of own) {
      if (!directive(name).runtime) continue;
      if (this.#lacksAuto(name)) {
        // A tool that sets again the empty value of CONFIG GET must not keep the cluster from getting `auto`.
        if (text === '' && this.#current(name) === '') continue;
        if (text.toLowerCase().split(' ').includes(POPS_AUTO))
          return failed(name, 'auto needs the upgrade to be finished');
      }
      const parsed = this.#parse(name, text);
      if (!parsed.ok) {
        if (IMMUTABLE_IN_REDIS.has(name)) return failed(name, `${IMMUTABLE}: ${parsed.error}`);
        if (!isAlsoTakenAtRunTime(name, text)) return failed(name, parsed.error);
        passedOver.set(name, text);
        continue;
      }
      Object.assign(values, { [name]: parsed.value });
      if (isNeverLocal(name) || this.#isShared(name))
        replicated.push([name, settingOf(name, parsed.value as SettingValue)]);
      else (local as Record<string, unknown>)[name] = parsed.value;
    }
    if ((local.maxclients ?? 0) > this.#clientsMax) {
      return failed(
        'maxclients',
        `The operating system is not able to handle the specified number of clients, try with ${this.#clientsMax}`,
      );
    }
    const mistake = relationMistakes(values, this.hasObjectStore)[0] ?? this.verify(local, values);
    if (mistake !== undefined) return failed(mistake.directive, mistake.problem);
    return { local, replicated, passedOver: [...passedOver] };
  }

  #parse(name: DirectiveName, text: string): Parsed<unknown> {
    const declaration = directive(name);
    const args = declaration.multiple
      ? text.split(' ').filter((arg, _, all) => arg !== '' || all.length === 1)
      : [text];
    // CONFIG SET replaces directives that accumulate within a file. Only client-output-buffer-limit keeps the classes
    // that are not named.
    return declaration.parse(args, name === 'client-output-buffer-limit' ? this.#current(name) : undefined);
  }

  /**
   * Returns whether the directive already has this value: tools set again all that CONFIG GET returned, even what only
   * a restart can change.
   */
  #isInForce(name: DirectiveName, text: string): boolean {
    const parsed = this.#parse(name, text);
    const { format } = directive(name);
    return parsed.ok && format(parsed.value) === format(this.#current(name));
  }

  /** Puts the local part of a checked change in force. */
  apply(change: ConfigChange): void {
    for (const given of this.#passedOver.keys()) if (Object.hasOwn(change.local, given)) this.#passedOver.delete(given);
    for (const [name, value] of change.passedOver) this.#passedOver.set(name, value);
    const changed = new Set<DirectiveName>();
    for (const name of DIRECTIVE_NAMES) {
      const { format } = directive(name);
      // A file may change without its name, so naming it again counts as a change, as in Redis.
      if (
        Object.hasOwn(change.local, name) &&
        (NAMES_FILE.test(name) || format(change.local[name]) !== format(this.#values[name]))
      )
        changed.add(name);
    }
    Object.assign(this.#values, change.local);
    if (changed.size > 0) for (const listener of this.#listeners) listener(changed, this.#values);
  }

  /** Returns the error reply, or undefined if the file is written. `keepsPassword`: its requirepass stays as it is. */
  rewrite(keepsPassword = false): string | undefined {
    if (this.#file === undefined) return 'ERR The server is running without a config file';
    try {
      // A value that follows the size of the disk must go on following it.
      const isFollowed = this.#values['log-disk-bytes-max'] === this.#logDiskBytesFollowed;
      // The environment's values stay out of the file: they may be secrets, or differ between nodes that share it.
      const untouched = [...this.#ofEnvironment]
        .filter(([name, given]) => directive(name).format(this.#current(name)) === given)
        .map(([name]) => name);
      if (keepsPassword) untouched.push('requirepass');
      const rewrite = prepareRewrite(
        this.files,
        this.#file,
        (name) => (name === 'log-disk-bytes-max' && isFollowed ? directive(name).defaultValue : this.#current(name)),
        new Set(untouched),
      );
      const settings = [
        ...settingsIn(rewrite).filter(([name]) => !this.#aboveFile.has(name)),
        ...this.givenSettings.filter(([name]) => this.#aboveFile.has(name)),
      ];
      if (this.lineKeeper === undefined) rewrite.write();
      else this.lineKeeper.rewrite(settings, rewrite.write);
      if (!keepsPassword && !this.#ofEnvironment.has('requirepass')) this.#startingPassword = this.#values.requirepass;
      return undefined;
    } catch (thrown) {
      return `ERR Rewriting config file: ${errorText(thrown)}`;
    }
  }
}

function failed(name: string, problem: string): string {
  return `ERR CONFIG SET failed (possibly related to argument '${name}') - ${problem}`;
}

/** Returns config/holdfast.conf: every directive with its default, commented out. */
export function exampleConfig(): string {
  const titles: ReadonlyArray<readonly [string, string]> = [
    ['cluster', 'The cluster'],
    ['network', 'Clients: network'],
    ['clients', 'Clients: buffers'],
    ['storage', 'Storage'],
    ['snapshots', 'Snapshots and the archive'],
    ['memory', 'Memory and expiry'],
    [
      'encodings',
      'Replicated settings. CONFIG SET changes them on all nodes at once, and so does a restart with a changed line.',
    ],
    ['operation', 'Operation'],
    [
      'fixed',
      'Redis directives that have a fixed value in Holdfast. A value that asks for less is ignored; others are refused.',
    ],
  ];
  const out = [
    '# Holdfast: every directive, with its default. The syntax is that of redis.conf.',
    '# Sizes take units: 1k is 1000 bytes, 1kb 1024, and so on with m, mb, g, gb.',
    '# Names are case-insensitive. include <path> reads another file at that point. A later line overrides an ' +
      'earlier one.',
    '# The variable HOLDFAST_NODE_ID overrides node-id, and so on; HOLDFAST_X_FILE names a file with the value of X.',
    '# (runtime): CONFIG SET can change the directive.',
  ];
  for (const [group, title] of titles) {
    out.push('', `# ${'-'.repeat(Math.min(100, title.length))}`, `# ${title}`);
    for (const name of DIRECTIVE_NAMES) {
      const { group: own, docs, hidden, runtime, aliases, defaultValue, lines } = directive(name);
      if (own !== group || hidden) continue;
      const notes = [...(runtime && own !== 'fixed' ? ['runtime'] : []), ...aliases.map((alias) => `also ${alias}`)];
      out.push('', wrap(`${docs}${notes.length > 0 ? ` (${notes.join(', ')})` : ''}`));
      for (const args of lines(defaultValue))
        out.push(`# ${[name, ...args.map((arg) => (arg === '' ? '""' : arg))].join(' ')}`);
    }
  }
  return `${out.join('\n')}\n`;
}

function wrap(text: string): string {
  const lines: string[] = [];
  let line = '#';
  for (const token of text.split(' ')) {
    if (line.length + 1 + token.length > 110) {
      lines.push(line);
      line = '#';
    }
    line += ` ${token}`;
  }
  lines.push(line);
  return lines.join('\n');
}
