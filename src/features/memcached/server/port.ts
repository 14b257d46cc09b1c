// The node's memcached port: tells its connections from others, and owns what they share: statistics, the list of
// nodes for auto discovery, and the timer of delayed flushes.
import type { ClientSocket } from '../../../base/interfaces/client-listener.ts';
import { flushTimeMs, isItem, trailerOf } from '../../../commands/string/items.ts';
import { RecordKind } from '../../../engine/machine/record-codec.ts';
import { commandFrame } from '../../../resp/frame.ts';
import type { ConfigValues } from '../../../server/config/directives.ts';
import type { ServerHost } from '../../../server/host.ts';
import type { OtherProtocol } from '../../../server/service.ts';
import type { SessionView } from '../../../server/sessions/session-view.ts';
import type { Database } from '../../../store/keyspace/database.ts';
import { ITEM_BYTES_MAX } from '../../../store/keyspace/item.ts';
import { MemcachedConnection, type Port } from './connection.ts';
import { Counters } from './counters.ts';
import { Discovery } from './discovery.ts';
import { type Fields, MEMCACHED_VERSION } from './request.ts';

type Host = Pick<
  ServerHost,
  'accounts' | 'engine' | 'group' | 'log' | 'options' | 'replyPool' | 'startedAtMs' | 'version' | 'wallMs'
>;

/** Groups of `stats` about parts of memcached that have no counterpart here. They are empty. */
const EMPTY_GROUPS: readonly string[] = ['items', 'slabs', 'sizes', 'conns', 'detail', 'cachedump'];
const FLUSHDB = commandFrame(['FLUSHDB']);

export class MemcachedPort implements OtherProtocol, Port {
  readonly #server: Host;
  readonly #discovery: Discovery;
  readonly errorPrefix = 'SERVER_ERROR ';
  #userName: string | undefined;
  counters = new Counters();
  #connections = 0;
  /** A delayed flush is on its way through the log. */
  #isFlushing = false;

  constructor(server: Host) {
    this.#server = server;
    this.#discovery = new Discovery(server);
  }

  get #values(): Readonly<ConfigValues> {
    return this.#server.options.config.values;
  }

  get userName(): string {
    return (this.#userName ??= Buffer.from(this.#values['memcached-user']).toString('latin1'));
  }

  /** 0: none. */
  get port(): number {
    return this.#values['memcached-port'];
  }

  has({ localAddr }: ClientSocket): boolean {
    return this.port !== 0 && localAddr.endsWith(`:${this.port}`);
  }

  connect(session: SessionView): MemcachedConnection {
    this.counters.total_connections++;
    this.#connections++;
    return new MemcachedConnection(this.#server, this, session);
  }

  disconnected(): void {
    this.#connections--;
  }

  get refusal(): string | undefined {
    const { machine } = this.#server.engine;
    if (!machine.bootstrapped) return this.#server.accounts.noUsersError;
    const number = this.#server.options.config.joint('memcached-database');
    const { databases } = machine.keyspace;
    return number < databases
      ? undefined
      : `ERR memcached-database is ${number}, but the cluster has ${databases} databases`;
  }

  get #database(): Database | undefined {
    const { engine, options } = this.#server;
    return this.refusal === undefined
      ? engine.machine.keyspace.database(options.config.joint('memcached-database'))
      : undefined;
  }

  itemStateOf(key: string): number | undefined {
    const h = this.#database?.find(Buffer.from(key, 'latin1'), 0, key.length) ?? 0;
    if (h === 0) return undefined;
    const { keyspace } = this.#server.engine.machine;
    return isItem(keyspace, h) ? trailerOf(keyspace, h, false).state : undefined;
  }

  nodes(localAddr: string): string {
    return this.#discovery.text(localAddr);
  }

  /** Gathers what is slow at once: the time for a client's input is limited, and that for its replies is not. */
  stats(group: string): (() => Fields) | undefined {
    if (group === '') {
      const ofProcess = this.#ofProcess();
      return () => [...ofProcess, ...this.#ofRequests()];
    }
    if (group === 'reset') {
      return () => {
        this.counters = new Counters();
        return [];
      };
    }
    const fields = group === 'settings' ? this.#settings() : EMPTY_GROUPS.includes(group) ? [] : undefined;
    return fields && (() => fields);
  }

  get #limitBytes(): number {
    const { config, process } = this.#server.options;
    return config.joint('memcached-maxmemory') || config.maxmemory || process().systemBytes;
  }

  #ofProcess(): Fields {
    const { options, startedAtMs, version } = this.#server;
    const nowMs = this.#server.wallMs();
    const { pid, userCpuSeconds, systemCpuSeconds } = options.process();
    return [
      ['pid', pid],
      ['uptime', Math.floor((nowMs - startedAtMs) / 1000)],
      ['time', Math.floor(nowMs / 1000)],
      ['version', MEMCACHED_VERSION],
      ['holdfast_version', version],
      ['pointer_size', 64],
      ['rusage_user', userCpuSeconds.toFixed(6)],
      ['rusage_system', systemCpuSeconds.toFixed(6)],
      ['max_connections', this.#values.maxclients],
      ['curr_connections', this.#connections],
      ['limit_maxbytes', this.#limitBytes],
      ['threads', this.#values['io-threads']],
    ];
  }

  #ofRequests(): Fields {
    const { engine } = this.#server;
    const database = this.#database;
    return [
      ...(Object.entries(this.counters) as Array<[string, number]>),
      ['bytes', database?.keyBytes ?? 0],
      ['curr_items', database?.size ?? 0],
      ['evictions', database === undefined ? 0 : engine.machine.keyspace.evictedKeys],
    ];
  }

  #settings(): Fields {
    const { accounts, options } = this.#server;
    const evicts = options.config.joint('memcached-maxmemory') > 0 || options.config.maxmemoryPolicy !== 'noeviction';
    const needsLogin = accounts.isOpen ? 'no' : 'yes';
    return [
      ['maxbytes', this.#limitBytes],
      ['maxconns', this.#values.maxclients],
      ['tcpport', this.#values['memcached-port']],
      ['udpport', 0],
      ['domain_socket', 'NULL'],
      ['evictions', evicts ? 'on' : 'off'],
      ['cas_enabled', 'yes'],
      ['flush_enabled', 'yes'],
      ['binding_protocol', 'auto-negotiate'],
      ['auth_enabled_sasl', needsLogin],
      ['auth_enabled_ascii', needsLogin],
      ['item_size_max', ITEM_BYTES_MAX + 1],
    ];
  }

  cron(): void {
    if (this.port !== 0) this.#discovery.cron();
    this.#flushIfDue();
  }

  /** Has the leader log delayed flushes that are due. It looks in all databases, since it may have no port itself. */
  #flushIfDue(): void {
    const { engine, log } = this.#server;
    if (this.#isFlushing || !engine.isLeader || engine.isSettling || engine.loading || !engine.machine.bootstrapped)
      return;
    const { keyspace, role } = engine.machine;
    if (role.writeRefusal !== undefined) return;
    const nowMs = engine.logClock.nowMs();
    for (let number = 0; number < keyspace.databases; number++) {
      if (flushTimeMs(keyspace, keyspace.database(number)) > nowMs) continue;
      this.#isFlushing = true;
      const done = (error: string | undefined): void => {
        this.#isFlushing = false;
        if (error !== undefined) log.debug({ error }, 'a delayed flush_all is not in the log yet; will retry');
      };
      return engine.submitInternal(
        RecordKind.command,
        number,
        (record) => record.put(FLUSHDB, 0, FLUSHDB.length),
        done,
      );
    }
  }
}
