// Keeps users, libraries of functions and replicated settings equal on all shards. Each report has a digest of them.
// The leader reads the list of a shard whose digest is new to it, and logs each item that is later there than here. So
// a shard that was down catches up by itself, and no shard must be up for another to accept a change.
//
// What must hold: all shards order two versions of an item alike, by time and then by hash, so they end with the same.
import { errorText, OperationalError } from '../../base/errors.ts';
import { sha1Hex } from '../../base/sha.ts';
import { DEFAULT_USER, type UserState } from '../../commands/acl/user.ts';
import { itemNames, itemText } from '../../commands/common-items.ts';
import { ITEM_KINDS, type ItemKind } from '../../commands/stamps.ts';
import { RecordKind } from '../../engine/machine/record-codec.ts';
import { commandFrame } from '../../resp/frame.ts';
import type { ServerHost } from '../host.ts';
import { bulkTextOf } from './connection.ts';
import type { OtherShards } from './other-shards.ts';

type Host = Pick<ServerHost, 'accounts' | 'engine' | 'log' | 'monotonicMs' | 'options'>;

/** Version of an item. A deleted one has an empty hash. */
type Version = readonly [kind: ItemKind, name: string, timeMs: number, hash: string];

const RETRY_MS = 1000;

const keyOf = ([kind, name]: Version): string => `${kind} ${name}`;
const digestOf = (versions: readonly Version[]): string => sha1Hex(JSON.stringify(versions));

/** A deletion of an unknown item does not count: shards would hand each other those that they have forgotten. */
function isLater([, , timeMs, hash]: Version, own: Version | undefined): boolean {
  if (own === undefined) return hash !== '';
  return timeMs > own[2] || (timeMs === own[2] && hash > own[3]);
}

export class CommonItems {
  readonly #server: Host;
  readonly #others: OtherShards;
  #list: { readonly of: string; readonly versions: readonly Version[]; readonly digest: string } | undefined;
  /** Digest of each shard's list that was last taken in whole. */
  readonly #taken = new Map<string, string>();
  /** Hashes of users' rules, so that a change of one user does not write out all. */
  readonly #hashes = new WeakMap<UserState, string>();
  #announced = '';
  #isTaking = false;
  #retryMs = 0;
  #warned = '';

  constructor(server: Host, others: OtherShards) {
    this.#server = server;
    this.#others = others;
    others.answerWith('items', () => JSON.stringify(this.#current.versions));
    others.answerWith('item', ([kind, name]) => {
      const known = ITEM_KINDS.find((each) => each === kind?.toString());
      if (known === undefined || name === undefined) throw new OperationalError('PEER', 'no such kind of item');
      const text = itemText(server.engine.machine, known, name.toString());
      return JSON.stringify([this.#versionOf(known, name.toString()), text ?? null]);
    });
  }

  get digest(): string {
    return this.#current.digest;
  }

  /**
   * Items that no command has changed come from the configuration, or from an older release. Those of a shard that was
   * started with slots win over those of one that joined later.
   */
  #versionOf(kind: ItemKind, name: string): Version {
    const { engine, options } = this.#server;
    const { machine } = engine;
    const timeMs = machine.stamps.find(kind, name)?.timeMs ?? Number(options.config.values['shard-slots'].length > 0);
    if (kind === 'library') return [kind, name, timeMs, machine.scripting.libraries.find(name)?.sha ?? ''];
    const rules = kind === 'user' && name !== DEFAULT_USER ? machine.users.find(name)?.state : undefined;
    let hash = rules && this.#hashes.get(rules);
    if (hash === undefined) {
      const text = itemText(machine, kind, name);
      hash = text === undefined ? '' : sha1Hex(text);
      if (rules !== undefined) this.#hashes.set(rules, hash);
    }
    return [kind, name, timeMs, hash];
  }

  get #current(): { readonly versions: readonly Version[]; readonly digest: string } {
    const { machine } = this.#server.engine;
    const of = [machine.stamps.changes, machine.users.isSet, machine.version, machine.bootstrapped].join();
    if (this.#list?.of === of) return this.#list;
    const versions = [
      ...ITEM_KINDS.flatMap((kind) => itemNames(machine, kind).map((name) => this.#versionOf(kind, name))),
      ...[...machine.stamps].filter(({ isDeleted }) => isDeleted).map(({ kind, name }) => this.#versionOf(kind, name)),
    ].sort((a, b) => a[2] - b[2] || (keyOf(a) < keyOf(b) ? -1 : 1));
    this.#list = { of, versions, digest: digestOf(versions) };
    return this.#list;
  }

  cron(nowMs: number): void {
    const { accounts, engine } = this.#server;
    // Users from the files come first: a single user taken before them would leave the default user open.
    if (!engine.isLeader || !accounts.knowsUsers) return;
    const { digest } = this;
    if (digest !== this.#announced) this.#others.announce();
    this.#announced = digest;
    if (this.#isTaking || nowMs < this.#retryMs) return;
    const news = this.#others.reports.filter(
      ({ name, items }) => items !== digest && items !== this.#taken.get(name) && this.#others.isLed(name),
    );
    if (news.length > 0) void this.#takeFromAll(news.map(({ name }) => name));
  }

  async #takeFromAll(shards: readonly string[]): Promise<void> {
    this.#isTaking = true;
    for (const shard of shards) {
      try {
        await this.#takeFrom(shard);
      } catch (thrown) {
        this.#retryMs = this.#server.monotonicMs() + RETRY_MS;
        this.#server.log.debug({ shard, error: errorText(thrown) }, "another shard's items were not read; will retry");
      }
    }
    this.#isTaking = false;
  }

  async #ask(shard: string, ...words: readonly string[]): Promise<unknown> {
    return JSON.parse(bulkTextOf(await this.#others.ask(shard, ['HOLDFAST', 'SHARDASK', ...words]), `shard ${shard}`));
  }

  /** Takes items oldest first, so that a function which has changed its library leaves the old one first. */
  async #takeFrom(shard: string): Promise<void> {
    const theirs = (await this.#ask(shard, 'items')) as readonly Version[];
    const own = new Map(this.#current.versions.map((version) => [keyOf(version), version]));
    const wanted = theirs.filter((one) => ITEM_KINDS.includes(one[0]) && isLater(one, own.get(keyOf(one))));
    let isWhole = true;
    for (const [kind, name] of wanted) {
      const error = await this.#takeItem(shard, kind, name);
      if (error === undefined) continue;
      isWhole = false;
      const fault = `${kind} ${name} ${error}`;
      if (fault !== this.#warned && error.startsWith('ERR '))
        this.#server.log.warn(
          { shard, kind, name, error },
          "another shard's change cannot be applied here; will retry",
        );
      this.#warned = fault;
    }
    if (isWhole) this.#taken.set(shard, digestOf(theirs));
    else this.#retryMs = this.#server.monotonicMs() + RETRY_MS;
  }

  /** Returns an error text if the item was not taken although it is later. */
  async #takeItem(shard: string, kind: ItemKind, name: string): Promise<string | undefined> {
    const [version, text] = (await this.#ask(shard, 'item', kind, name)) as readonly [Version, string | null];
    const { engine } = this.#server;
    const stamp = engine.machine.stamps.find(kind, name);
    const own = this.#versionOf(kind, name);
    if (!isLater(version, stamp === undefined && own[3] === '' ? undefined : own)) return undefined;
    const words = [
      'HOLDFAST',
      'SHARDTAKE',
      kind,
      name,
      stamp?.timeMs ?? 0,
      version[2],
      ...(text === null ? [] : [text]),
    ];
    const bytes = commandFrame(words);
    return new Promise((resolve) =>
      engine.submitInternal(RecordKind.command, 0, (builder) => builder.put(bytes, 0, bytes.length), resolve),
    );
  }
}
