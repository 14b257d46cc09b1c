// Serves CONFIG on a running node: replicated settings go through the log, local ones take effect at once.
//
// CONFIG SET requirepass logs the password's hash for the default user, so that no node keeps the old password. The
// other nodes never learn the password, so their own value of the directive is outdated.
import type { AdminScope } from '../../base/replicated-settings.ts';
import { settingVersion } from '../../old/settings.ts';
import { hashOfRequirepass } from '../../commands/acl/user.ts';
import type { ConfigApi } from '../../commands/api.ts';
import { Errors } from '../../commands/errors.ts';
import { putPasswordHash, putSettings, RecordKind } from '../../engine/machine/record-codec.ts';
import type { ServerHost } from '../host.ts';
import type { ConfigChange } from './config.ts';

type Host = Pick<
  ServerHost,
  'accounts' | 'engine' | 'expiry' | 'local' | 'options' | 'stalls' | 'stats' | 'tracking' | 'watching'
>;

export class RunningConfig implements ConfigApi {
  readonly #server: Host;
  /** Machine version at which the cluster's settings were last compared with this node's. */
  #overruledReported = 0;
  /** Passwords of the default user with which the starting password was last compared. */
  #passwordsCompared: string | undefined;
  #wasClusterEnabled: boolean | undefined;

  constructor(server: Host) {
    this.#server = server;
  }

  get zone(): string {
    return this.#server.options.config.values['availability-zone'];
  }

  get adminScope(): AdminScope {
    return this.#server.options.config.adminScope;
  }

  get(patterns: readonly string[], hasAllRights?: boolean): ReadonlyArray<readonly [string, string]> {
    const found = this.#server.options.config.get(patterns, hasAllRights);
    if (!this.#hidesPassword) return found;
    // Any other value would be wrong, and tools that set again what they have read would put it in force.
    const shown = this.#server.engine.machine.users.default.state.needsNoPassword ? [''] : [];
    return found.flatMap(([name, value]) =>
      (name.toLowerCase() === 'requirepass' ? shown : [value]).map((text) => [name, text] as const),
    );
  }

  /** True if this node's requirepass is outdated, and must not pass for the cluster's password. */
  get #hidesPassword(): boolean {
    const { lineKeeper, values } = this.#server.options.config;
    return lineKeeper?.lostPassword !== undefined || this.#isOverruled(values.requirepass);
  }

  /** Returns whether the default user is set, and to something other than this requirepass. */
  #isOverruled(password: string): boolean {
    const { users } = this.#server.engine.machine;
    const { needsNoPassword, passwords } = users.default.state;
    return users.isDefaultSet && !(password === '' ? needsNoPassword : passwords.includes(hashOfRequirepass(password)));
  }

  errorOf(pairs: ReadonlyArray<readonly [string, string]>): string | undefined {
    const change = this.#server.options.config.check(pairs);
    return typeof change === 'string' ? change : undefined;
  }

  set(pairs: ReadonlyArray<readonly [string, string]>, done: (error: string | undefined) => void): void {
    const { config, logger } = this.#server.options;
    const change = config.check(pairs);
    if (typeof change === 'string') {
      done(change);
      return;
    }
    const apply = (error: string | undefined): void => {
      if (error === undefined) {
        config.apply(change);
        this.#configured();
        const { passedOver } = change;
        if (passedOver.length > 0)
          logger.info(
            { directives: passedOver.map(([name]) => name).join(', ') },
            'ignored Redis directives that have no effect in Holdfast',
          );
      }
      done(error);
    };
    this.#log(change, apply);
  }

  /** Logs the part of a change that holds for all nodes. Calls `done` at once if there is none. */
  #log({ local, replicated }: ConfigChange, done: (error: string | undefined) => void): void {
    const { accounts, engine } = this.#server;
    const password = local.requirepass;
    if (password !== undefined && engine.loading) return done(Errors.loading);
    if (replicated.length === 0)
      return password === undefined ? done(undefined) : accounts.setDefaultPassword(password, done);
    for (const [name] of replicated) {
      const refusal = engine.logVersion.refusal(settingVersion(name), name);
      if (refusal !== undefined) return done(refusal);
    }
    engine.submitInternal(
      RecordKind.setting,
      0,
      (builder) => {
        putSettings(builder, replicated);
        if (password !== undefined) putPasswordHash(builder, hashOfRequirepass(password));
      },
      done,
    );
  }

  rewrite(): string | undefined {
    // The operator expects the file to be right now, so the warning comes again if it is not.
    this.#passwordsCompared = undefined;
    return this.#server.options.config.rewrite(this.#hidesPassword);
  }

  resetStats(): void {
    const { engine, stalls, stats } = this.#server;
    stats.reset();
    this.#server.watching.slotUsage.reset();
    stalls?.engine.reset();
    stalls?.consensus.reset();
    engine.timings.reset();
    engine.machine.scripting.scripts.evicted = 0;
    this.#server.expiry.foundKeys = 0;
    if (!engine.machine.bootstrapped) return;
    engine.machine.keyspace.expiredKeys = 0;
    engine.machine.keyspace.expiredFields = 0;
    engine.machine.keyspace.expiredFieldsByLeader = 0;
    engine.machine.keyspace.evictedKeys = 0;
    engine.machine.keyspace.resetLazyFreed();
    this.#server.local.resetHits();
  }

  cron(): void {
    this.#tuneAccessClocks();
    this.#followClusterMode();
    this.#warnOfOverruled();
    this.#warnOfPassword();
  }

  /** Warns of a requirepass that the default user overrules: once caught up, and after each change of its passwords. */
  #warnOfPassword(): void {
    const { engine, options } = this.#server;
    const { startingPassword } = options.config;
    if (startingPassword === '' || engine.loading || engine.leader === 0) return;
    if (options.config.lineKeeper?.isLogging === true) return;
    const { users } = engine.machine;
    const passwords = users.isDefaultSet ? users.default.state.passwords.join() : undefined;
    if (passwords === this.#passwordsCompared) return;
    this.#passwordsCompared = passwords;
    if (!this.#isOverruled(startingPassword)) return;
    options.logger.warn(
      {},
      "the requirepass of this node's configuration no longer applies, since the cluster has changed the password of " +
        'the user default: put it in force by CONFIG SET requirepass if it is the newer one, or else correct it, as ' +
        'the commands that read the configuration still use it',
    );
  }

  /** Warns of settings that the cluster overrules or lacks: once caught up, and again at each new machine version. */
  #warnOfOverruled(): void {
    const { engine, options } = this.#server;
    const { machine } = engine;
    if (engine.loading || engine.leader === 0 || machine.isOpen || machine.version === this.#overruledReported) return;
    if (options.config.lineKeeper?.isLogging === true) return;
    this.#overruledReported = machine.version;
    for (const fields of options.config.overruled())
      options.logger.warn(
        fields,
        "a replicated setting differs from this node's configuration, and the cluster's value applies: CONFIG " +
          'SET changes it on all nodes',
      );
  }

  /** Cluster mode may have changed through another member. */
  #followClusterMode(): void {
    const { clusterEnabled } = this.#server.options.config;
    if (clusterEnabled !== this.#wasClusterEnabled) this.#server.watching.configured();
    this.#wasClusterEnabled = clusterEnabled;
  }

  #configured(): void {
    this.#tuneAccessClocks();
    this.#server.tracking.trim();
    this.#server.watching.configured();
    this.#server.accounts.configured();
  }

  /** Makes keys record what maxmemory-policy needs: time or frequency of access. */
  #tuneAccessClocks(): void {
    const { engine, options } = this.#server;
    if (!engine.machine.bootstrapped) return;
    const { keyspace } = engine.machine;
    keyspace.policy = options.config.maxmemoryPolicy.endsWith('lfu') ? 'lfu' : 'lru';
    keyspace.access.lfuLogFactor = options.config.values['lfu-log-factor'];
    keyspace.access.lfuDecayMinutes = options.config.values['lfu-decay-time'];
  }
}
