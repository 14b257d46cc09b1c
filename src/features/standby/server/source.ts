// Serves HOLDFAST PULL to this cluster's standbys. Owns the node's backlog and the copies under way.
//
// What must hold:
// - Nothing here influences the state.
// - Pages have only changes that this cluster made as a primary, since it last became one.
// - The last page of a cluster that has yielded ends at the place where it did, and says so.
import { LocalFault } from '../../../base/assert.ts';
import { errorText } from '../../../base/errors.ts';
import { MiB } from '../../../base/limits.ts';
import { isBefore, isSamePlace, type LogPlace } from '../../../base/log-place.ts';
import { settingNamesAt } from '../../../base/replicated-settings.ts';
import { DEFAULT_USER } from '../../../commands/acl/user.ts';
import type { CommandContext } from '../../../commands/context.ts';
import { SEED_MS, type Stamp } from '../../../commands/stamps.ts';
import type { Machine } from '../../../engine/machine/machine.ts';
import { userOfLine } from '../../../engine/machine/line-edits.ts';
import { RecordKind } from '../../../engine/machine/record-codec.ts';
import { hasLineEdits } from '../../../old/settings.ts';
import { commandFrame } from '../../../resp/frame.ts';
import type { ServerHost } from '../../../server/host.ts';
import { KeyCopy } from '../../../server/links/key-copy.ts';
import type { ApplyObserver } from '../../../server/service.ts';
import { ownershipOf } from '../../shards/machine/part.ts';
import type { OfferedPage, PullRequest } from '../machine/api.ts';
import { clusterRoleOf } from '../machine/part.ts';
import { ALONE, type StandbyState, nameOf, type PageHead } from '../machine/state.ts';
import { Backlog } from './backlog.ts';
import { addedIdFrame, IdCopy, idsHead } from './id-pages.ts';

type Host = Pick<
  ServerHost,
  'effects' | 'engine' | 'keyspace' | 'log' | 'monotonicMs' | 'options' | 'replicas' | 'sessions'
>;

/** Time after the last report of a standby at which changes are no longer kept: repl-backlog-ttl of Redis. */
const BACKLOG_MS = 3_600_000;
/** Time for which a former primary keeps its last changes, for its other standbys. */
const ENDED_BACKLOG_MS = 60_000;
/** Time without a request after which a copy is given up. */
const COPY_IDLE_MS = 300_000;
/** Size from which a reply gets no more pages. A far standby gets this much in each round trip. */
const REPLY_BYTES = 4 * MiB;
/** Most pages in a reply. Pages of slow writes have few bytes, and the standby asks again only behind the last. */
const REPLY_PAGES = 128;
const GONE = 'GONE this node does not have the changes after that place';

function settingsFrame({ settings, version }: Machine): Uint8Array {
  return commandFrame([
    'HOLDFAST',
    'STEP',
    'SETTINGS',
    ...settingNamesAt(version).flatMap((name) => [name, settings[name]]),
  ]);
}

/** Returns the command that gives these users, or all, their present rules. */
function usersFrame({ slots, stamps, users }: Machine, names?: readonly string[]): Uint8Array {
  // Shards all unset the default user if a command has done so in one. Otherwise a standby keeps its own.
  const isUnset = slots.isPartial && !users.isDefaultSet && (stamps.find('user', DEFAULT_USER)?.timeMs ?? 0) > SEED_MS;
  const pairs = (names ?? users.all.map(({ name }) => name))
    .filter((name) => name !== DEFAULT_USER || users.isDefaultSet || isUnset)
    .flatMap((name) => [name, name === DEFAULT_USER && isUnset ? '' : (users.find(name)?.state.text() ?? '')]);
  return commandFrame(['HOLDFAST', 'STEP', 'USERS', names === undefined ? 'ALL' : 'SOME', ...pairs]);
}

/** Returns the command that turns one set of definitions into another, if they differ. An empty text deletes. */
function definitionsFrames(before: ReadonlyMap<string, string>, after: ReadonlyMap<string, string>): Uint8Array[] {
  const names = [...new Set([...before.keys(), ...after.keys()])].filter(
    (name) => before.get(name) !== after.get(name),
  );
  const pairs = names.flatMap((name) => [name, after.get(name) ?? '']);
  return pairs.length === 0 ? [] : [commandFrame(['HOLDFAST', 'STEP', 'DEFINITIONS', ...pairs])];
}

/**
 * Returns the command that gives a standby the times of these changes. By those times the shards agree on users
 * and libraries, also after a promotion.
 */
const stampsFrame = (scope: 'ALL' | 'SOME', stamps: readonly Stamp[]): Uint8Array =>
  commandFrame(['HOLDFAST', 'STEP', 'STAMPS', scope, JSON.stringify(stamps)]);

/** Returns the commands for the items that got these stamps, whichever command has changed them. */
function itemFrames(machine: Machine, stamps: readonly Stamp[]): Uint8Array[] {
  const names = stamps.map(({ kind, name }) =>
    kind === 'user' ? name : kind === 'line' ? userOfLine(name) : undefined,
  );
  const users = [...new Set(names)].filter((name) => name !== undefined);
  return [
    ...(users.length > 0 ? [usersFrame(machine, users)] : []),
    ...(stamps.some(({ kind }) => kind === 'setting') ? [settingsFrame(machine)] : []),
    stampsFrame('SOME', stamps),
  ];
}

export class StandbySource implements ApplyObserver {
  readonly #server: Host;
  #backlog: Backlog | undefined;
  /** State at the last `watch`. */
  #seen: StandbyState = ALONE;
  /** Time at which this cluster was last seen as a primary, or as one that has yielded. */
  #primaryMs = 0;
  /** Definitions as of the backlog's end. */
  #defined = { changes: 0, texts: new Map<string, string>() };
  /** Stamps of the open record that the backlog will get. */
  #stamped: Stamp[] = [];
  /** Copies by session. */
  readonly #copies = new Map<number, { readonly copy: KeyCopy; readonly ids: IdCopy; askedMs: number }>();

  constructor(server: Host) {
    this.#server = server;
    server.engine.machine.stamps.onPut = (stamp) => {
      if (this.#backlog?.isRecording === true && this.#sends(stamp)) this.#stamped.push(stamp);
    };
  }

  get #isShard(): boolean {
    return this.#server.engine.machine.slots.isPartial;
  }

  /** Every standby needs the stamps of lines and users, to know after a promotion which of its members' edits are late. */
  #sends({ kind }: Stamp): boolean {
    return this.#isShard || kind === 'line' || (kind === 'user' && hasLineEdits(this.#server.engine.machine.version));
  }

  get backlogBytes(): number {
    return this.#backlog?.usedBytes ?? 0;
  }

  /** Begins or ends the backlog. Must run between two records. */
  watch(): void {
    const { effects, engine, options } = this.#server;
    const { machine } = engine;
    const { state } = clusterRoleOf(machine);
    if (state === ALONE && this.#backlog === undefined) return;
    this.#seen = state;
    const { role, handover } = state;
    if (role.kind !== 'primary') this.#backlog?.end();
    // No copy would notice that a standby's ids are replaced, or that the slots of a shard without a standby move.
    if (role.kind === 'follower' || (this.#isShard && !machine.role.isPaired))
      for (const session of this.#copies.keys()) this.#endCopy(session);
    const hasStandbys =
      role.kind === 'primary' && role.followers.some(({ heardMs }) => machine.timeMs - heardMs < BACKLOG_MS);
    if (this.#backlog?.isLost === true || (!hasStandbys && handover === undefined)) this.#dropBacklog();
    if (!hasStandbys || this.#backlog?.isRecording === true) return;
    this.#backlog = new Backlog(machine, effects, () => options.config.values['standby-backlog-bytes'], this.#failed);
    this.#stamped = [];
    this.#noteDefinitions();
  }

  #noteDefinitions(): void {
    const { changes, texts } = this.#server.engine.machine.definitions;
    this.#defined = { changes, texts: new Map(texts) };
  }

  /** Reports a change that the backlog has missed. */
  readonly #failed = (thrown: unknown): void => {
    if (thrown instanceof LocalFault) throw thrown;
    this.#server.log.error(
      { error: errorText(thrown) },
      'internal error in the link to another cluster: please report this',
    );
  };

  #dropBacklog(): void {
    this.#backlog?.end();
    this.#backlog = undefined;
  }

  /** Records the change of users that a command may have made. */
  ran({ args, command }: CommandContext): void {
    if (this.#backlog?.isRecording !== true || command?.class !== 'write' || !args.is(0, 'ACL')) return;
    const count = command.name === 'setuser' ? 1 : args.count - 2;
    const names = command.name === 'load' ? undefined : Array.from({ length: count }, (_, i) => args.latin1(2 + i));
    try {
      this.#backlog.add(usersFrame(this.#server.engine.machine, names));
    } catch (thrown) {
      this.#backlog.failed(thrown);
    }
  }

  /** Runs after the stream has delivered the record's changes. */
  recordEnded(): void {
    try {
      this.#recordEnded();
    } catch (thrown) {
      if (this.#backlog === undefined) this.#failed(thrown);
      else this.#backlog.failed(thrown);
    }
  }

  #recordEnded(): void {
    const { machine } = this.#server.engine;
    if (this.#backlog?.isRecording === true) {
      if (machine.recordKind === RecordKind.setting) {
        this.#backlog.add(settingsFrame(machine));
        // The record may have changed the password too.
        if (machine.users.isDefaultSet) this.#backlog.add(usersFrame(machine, [DEFAULT_USER]));
      }
      if (machine.definitions.changes !== this.#defined.changes) {
        for (const frame of definitionsFrames(this.#defined.texts, machine.definitions.texts)) this.#backlog.add(frame);
        this.#noteDefinitions();
      }
      if (this.#stamped.length > 0)
        for (const frame of itemFrames(machine, this.#stamped.splice(0))) this.#backlog.add(frame);
      const id = addedIdFrame(machine);
      if (id !== undefined) this.#backlog.add(id);
      this.#backlog.seal();
    }
    // The backlog of a new primary must begin right behind its takeover.
    if (clusterRoleOf(machine).state !== this.#seen) this.watch();
  }

  cron(nowMs: number): void {
    for (const [session, { askedMs }] of this.#copies)
      if (!this.#server.sessions.has(session) || nowMs - askedMs > COPY_IDLE_MS) this.#endCopy(session);
    if (this.#seen.role.kind !== 'follower') this.#primaryMs = nowMs;
    else if (nowMs - this.#primaryMs > ENDED_BACKLOG_MS) this.#dropBacklog();
  }

  pull(session: number, request: PullRequest, nowMs: number): readonly OfferedPage[] | string {
    const { engine, keyspace, options, replicas } = this.#server;
    const { role, handover } = clusterRoleOf(engine.machine).state;
    replicas.watch(keyspace);
    this.watch();
    if ((options.config.values.shard !== '' || this.#isShard) && !engine.machine.role.isPaired)
      return 'ERR this cluster is a shard, and has no standby';
    const isCopy = typeof request === 'string';
    if (role.kind !== 'primary' && role.kind !== 'yielded' && (isCopy || handover === undefined))
      return `ERR this cluster is no primary: the primary is at ${nameOf(role.primary)}`;
    if (!isCopy) return this.#changesFrom(request, nowMs);
    const page = request === 'copy' ? this.#beginCopy(session) : this.#moreOfCopy(session, nowMs);
    return typeof page === 'string' ? page : [page];
  }

  /** Place behind the last change that standbys get. */
  get #end(): LogPlace {
    const { place } = this.#server.engine.machine;
    const clusterRole = clusterRoleOf(this.#server.engine.machine);
    return clusterRole.state.handover?.place ?? place;
  }

  /** Returns the head of a page that ends at `to`. */
  #headAt(to: LogPlace | undefined, asOfMs: number): PageHead {
    const { epoch, handover } = clusterRoleOf(this.#server.engine.machine).state;
    if (to === undefined) return { epoch, asOfMs, behindEntries: 0 };
    const position = { cluster: this.#server.options.clusterId, index: to.index, record: to.record };
    const end = this.#end;
    const timeUs = this.#server.engine.machine.clock.lastUs || undefined;
    const { hold, size } = this.#server.engine.machine.keptPops;
    const head = { position, epoch, asOfMs, timeUs, awaitedPops: hold !== undefined && size > 0 ? size : undefined };
    if (isSamePlace(to, end)) return { ...head, behindEntries: 0, handover };
    return { ...head, behindEntries: Math.max(1, end.index - to.index) };
  }

  #changesFrom(from: LogPlace, nowMs: number): OfferedPage[] | string {
    const end = this.#end;
    const ids = idsHead(this.#server.engine.machine);
    if (isSamePlace(from, end)) return [{ head: { ...this.#headAt(end, nowMs), ids }, commands: [] }];
    const pages: OfferedPage[] = [];
    for (let at = from, bytes = 0; isBefore(at, end) && bytes < REPLY_BYTES && pages.length < REPLY_PAGES;) {
      const page = this.#backlog?.page(at, end);
      if (page === undefined) break;
      for (const part of page.parts) {
        pages.push({ head: { ...this.#headAt(at, page.partsTimeMs), ids }, commands: [part] });
        bytes += part.length;
      }
      at = page.to;
      for (const chunk of page.commands) bytes += chunk.length;
      const head = { ...this.#headAt(at, isSamePlace(at, end) ? nowMs : page.timeMs), ids };
      pages.push({ head, commands: page.commands });
    }
    return pages.length === 0 ? GONE : pages;
  }

  #beginCopy(session: number): OfferedPage {
    const { machine } = this.#server.engine;
    this.#endCopy(session);
    this.#copies.set(session, {
      copy: new KeyCopy(this.#server),
      ids: new IdCopy(machine),
      askedMs: this.#server.monotonicMs(),
    });
    const commands = [
      commandFrame(['FLUSHALL', 'ASYNC']),
      commandFrame(['FUNCTION', 'FLUSH']),
      settingsFrame(machine),
      ...machine.scripting.libraries.records.map(({ source }) => commandFrame(['FUNCTION', 'LOAD', source])),
    ];
    const slots = this.#isShard ? ownershipOf(machine).owned.text : undefined;
    return { head: { ...this.#headAt(undefined, 0), dataBytes: machine.keyspace.usedBytes, slots }, commands };
  }

  #moreOfCopy(session: number, nowMs: number): OfferedPage | string {
    const under = this.#copies.get(session);
    if (under === undefined || under.copy.isLost) {
      this.#endCopy(session);
      return 'ERR the copy has ended: its changes came faster than they were fetched, or this node has loaded a snapshot';
    }
    under.askedMs = this.#server.monotonicMs();
    const page = [under.copy.take(), ...under.ids.take()];
    if (!under.copy.isWhole || !under.ids.isWhole) return { head: this.#headAt(undefined, 0), commands: page };
    this.#endCopy(session);
    const { machine } = this.#server.engine;
    const definitions = definitionsFrames(new Map(), machine.definitions.texts);
    const sent = [...machine.stamps].filter((stamp) => this.#sends(stamp));
    const stamps = this.#isShard || sent.length > 0 ? [stampsFrame(this.#isShard ? 'ALL' : 'SOME', sent)] : [];
    const commands = [
      ...page,
      settingsFrame(machine),
      usersFrame(machine),
      ...definitions,
      ...stamps,
      ...under.ids.end(),
    ];
    return { head: this.#headAt(this.#end, nowMs), commands };
  }

  #endCopy(session: number): void {
    this.#copies.get(session)?.copy.close();
    this.#copies.delete(session);
  }
}
