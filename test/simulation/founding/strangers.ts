// Starts an empty node on another machine, against the store of a cluster that is idle: as a trial under that cluster's
// name, or as another cluster without a name. No operator has set replaces-cluster. Checks this rule:
//   unentitled  the stranger does not become the successor, and restores no backup that it has not named
import { incarnationFrom } from '../../../src/base/incarnation.ts';
import type { Prng } from '../../../src/base/prng.ts';
import { descentOf } from '../../../src/log/founding/descent.ts';
import type { NewMember, StartOptions } from '../../../src/log/founding/start-options.ts';
import { Starter } from '../../../src/log/founding/starter.ts';
import { NodeTime, SimThread } from '../clock.ts';
import { Violation } from '../trace.ts';
import type { FoundingSimulator } from './founding-simulator.ts';
import { SimStore } from './store.ts';

const SELF = { name: 'stranger', host: 'stranger', peerPort: 16379, clientPort: 6379 };
const COPY = 'copy';
/** Longer than a restore, with its quiet time. */
const RUN_MS = 5000;

export class Strangers {
  readonly counts = { 'strangers refused': 0, 'copies begun': 0 };
  readonly #sim: FoundingSimulator;
  readonly #prng: Prng;

  constructor(sim: FoundingSimulator, prng: Prng) {
    this.#sim = sim;
    this.#prng = prng;
  }

  /** Ends a run, in the seeds whose store has a backup of the cluster that came last. */
  run(): void {
    const [sim, prng] = [this.#sim, this.#prng];
    const descent = descentOf([...(sim.store?.clusters.values() ?? [])], []);
    if (descent.kind !== 'one' || !descent.last.isRestorable || !prng.chance(0.5)) return;
    const { id: clusterId, lastIndex: index } = descent.last;
    // The cluster goes on in the simulation's store, so it is idle in this one.
    const store = new SimStore(sim.scheduler, prng, false);
    for (const [id, stored] of sim.store!.clusters) store.clusters.set(id, stored);
    const moment = { kind: 'index', index } as const;
    const member = this.#start(
      store,
      prng.pick<Partial<StartOptions>>([
        { order: { clusterId, survivor: undefined, moment, ignoresCheckpoints: false, text: 'a trial' } },
        { restored: { clusterId: COPY, backup: { clusterId, index, term: 1, timeMs: 0, digest: '' } } },
        { label: { name: '', shard: '' }, mayRestore: true },
      ]),
    );
    this.counts[member === undefined ? 'strangers refused' : 'copies begun']++;
    if (member === undefined) return;
    store.archive(member.clusterId, index + 1, false);
    const after = descentOf([...store.clusters.values()], []);
    if (member.clusterId !== COPY || (after.kind === 'one' && after.last.id !== clusterId))
      throw new Violation('unentitled', `${member.clusterId} takes the place of ${clusterId}`);
  }

  /** Returns the stranger's directory, if it makes one. */
  #start(store: SimStore, settings: Partial<StartOptions>): NewMember | undefined {
    const sim = this.#sim;
    sim.trace(`--- a stranger starts with ${JSON.stringify(settings)}`);
    const thread = new SimThread('main', sim.scheduler, this.#prng, new NodeTime(sim.scheduler, 1, 0, 0));
    let member: NewMember | undefined;
    new Starter({
      self: SELF,
      peers: [SELF],
      size: 1,
      label: { name: 'shop', shard: '' },
      clusterId: '',
      mayRestore: false,
      replaced: [],
      restored: undefined,
      incarnation: incarnationFrom('5'.repeat(32), true),
      objection: () => '',
      redisFiles: () => '',
      backups: store.backupsFor(thread),
      clock: thread.clock,
      timeText: String,
      ask: () => {
        throw new Error('a single node asks nobody');
      },
      create: (made) => (member = made),
      waits: (reason) => sim.trace(`the stranger waits: ${reason}`),
      ...settings,
    }).start();
    sim.runFor(RUN_MS);
    thread.kill();
    return member;
  }
}
