// Serves CONFIG on a running node: replicated settings go through the log, local ones take effect at once.
import { valueMachineVersion, type AdminScope } from '../../base/replicated-settings.ts';
import type { ConfigApi } from '../../commands/api.ts';
import { putSettings, RecordKind } from '../../engine/machine/record-codec.ts';
import type { ServerHost } from '../host.ts';

type Host = Pick<
  ServerHost,
  'accounts' | 'engine' | 'expiry' | 'local' | 'options' | 'stalls' | 'stats' | 'tracking' | 'watching'
>;

export class RunningConfig implements ConfigApi {
  readonly #server: Host;
  /** Machine version at which the cluster's settings were last compared with this node's. */
  #overruledReported = 0;

  constructor(server: Host) {
    this.#server = server;
  }

  get adminScope(): AdminScope {
    return this.#server.options.config.adminScope;
  }

  get(patterns: readonly string[], hasAllRights?: boolean): ReadonlyArray<readonly [string, string]> {
    return this.#server.options.config.get(patterns, hasAllRights);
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
    const { accounts, engine } = this.#server;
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
    const { requirepass } = change.local;
    const applyLocal = (error: string | undefined): void => {
      if (error === undefined && requirepass !== undefined && engine.machine.users.isDefaultSet)
        accounts.setDefaultPassword(requirepass, apply);
      else apply(error);
    };
    if (change.replicated.length === 0) return applyLocal(undefined);
    for (const [name, value] of change.replicated) {
      const refusal = engine.logVersion.refusal(valueMachineVersion(name, value), name);
      if (refusal === undefined) continue;
      done(refusal);
      return;
    }
    engine.submitInternal(RecordKind.setting, 0, (builder) => putSettings(builder, change.replicated), applyLocal);
  }

  rewrite(): string | undefined {
    return this.#server.options.config.rewrite();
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
    this.#warnOfOverruled();
  }

  /** Warns of settings that the cluster overrules: once caught up, and again when a newer machine version adds some. */
  #warnOfOverruled(): void {
    const { engine, options } = this.#server;
    const { machine } = engine;
    if (engine.loading || engine.leader === 0 || machine.isOpen || machine.version === this.#overruledReported) return;
    this.#overruledReported = machine.version;
    for (const fields of options.config.overruled())
      options.logger.warn(
        fields,
        "a replicated setting differs from this node's configuration, and the cluster's value applies: CONFIG " +
          'SET changes it on all nodes',
      );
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
