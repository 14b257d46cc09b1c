// Simulated administrator, who changes users, passwords, libraries and settings on any shard. Only the agreement of the
// shards is judged (agreement.ts), so a change may fail in any way.
import type { Arg } from '../../../src/server/links/connection.ts';
import { Caller, RETRY_MS, type Routine, type World } from '../clusters/caller.ts';

export class Administrator extends Caller<World> {
  readonly counts = { 'items changed': 0 };

  protected clusterOf(): string {
    return this.prng.pick([...this.world.clusters.keys()]);
  }

  protected refused(): void {}

  protected override isRefusal(): boolean {
    return true;
  }

  *change(gapMs: number): Routine {
    while (!this.world.isCalm) {
      if ((yield* this.ask('', [this.#anyChange()])).fate === 'done') this.counts['items changed']++;
      yield* this.sleep(this.prng.unit() * 2 * gapMs);
    }
    this.hangUp();
  }

  /** There are few items, so that shards change the same one at once. */
  #anyChange(): readonly Arg[] {
    const { prng } = this;
    const [user, value] = [prng.pick(['app', 'ann']), this.value()];
    return prng.pick<readonly Arg[]>([
      ['ACL', 'SETUSER', user, 'on', 'resetpass', `>${value}`],
      ['ACL', 'SETUSER', user, prng.pick(['+get', '-get'])],
      ['ACL', 'DELUSER', user],
      ['CONFIG', 'SET', prng.pick(['maxmemory-samples', 'set-max-listpack-entries']), prng.between(1, 128)],
      ['FUNCTION', 'LOAD', 'REPLACE', `#!lua name=lib\nredis.register_function('f', function() return '${value}' end)`],
      ['FUNCTION', 'DELETE', 'lib'],
    ]);
  }

  /** Creates a user on one shard, and logs in with its password on each. */
  *logInEverywhere(): Routine {
    const [user, password] = ['last', this.value()];
    yield* this.insist('', [['ACL', 'SETUSER', user, 'on', `>${password}`]]);
    for (const name of this.world.clusters.keys())
      while ((yield* this.askCluster(name, [['AUTH', user, password]])).fate !== 'done') yield* this.sleep(RETRY_MS);
    this.hangUp();
  }
}
