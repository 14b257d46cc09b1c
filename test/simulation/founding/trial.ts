// Plays a trial of a recovery on other machines, against the store of the healed cluster, and the operator who disowns
// it. Checks these rules:
//   unheeded    a restarted cluster takes no write before its successor is disowned
//   resumed     a node goes back to its directory only for a disowned successor
//   disowned    no node enters the disowned cluster, begins with its backup, or gives up a directory because of it
import type { InquiryAnswer, MemberAnswer } from '../../../src/base/inquiry.ts';
import type { Prng } from '../../../src/base/prng.ts';
import type { NewMember } from '../../../src/log/founding/start-options.ts';
import { Violation } from '../trace.ts';
import type { FoundingSimulator } from './founding-simulator.ts';
import type { Pod } from './pod.ts';
import type { SimStore } from './store.ts';

const TRIAL = 'trial';

export class Trial {
  readonly counts = { 'trials disowned': 0, 'directories resumed': 0 };
  readonly #sim: FoundingSimulator;
  readonly #prng: Prng;
  #isRunning = false;
  /** Pod at whose address the leader of the trial answers. */
  #stray: { readonly pod: Pod; readonly answer: MemberAnswer } | undefined;

  constructor(sim: FoundingSimulator, prng: Prng) {
    this.#sim = sim;
    this.#prng = prng;
  }

  /** Runs in some seeds. Returns false if the cluster is lost in it. */
  run(): boolean {
    const [sim, prng] = [this.#sim, this.#prng];
    const { store, present } = sim;
    const { clusterId } = present[0]!.directory!;
    const hasSuccessor = [...(store?.clusters.values() ?? [])].some(({ record }) => record?.predecessor === clusterId);
    const isPlain =
      !hasSuccessor && !sim.ledger.hasRevival && present.every((pod) => pod.directory!.clusterId === clusterId);
    if (store === undefined || !isPlain || !prng.chance(0.5)) return true;
    this.#isRunning = true;
    const { mayRestore } = sim;
    this.#restartBeside(store, clusterId);
    const isLost = prng.chance(0.25);
    if (isLost) for (const pod of sim.pods) pod.wipe();
    sim.trace('--- the trial is disowned');
    store.disown(TRIAL);
    this.counts['trials disowned']++;
    if (isLost) {
      sim.mayRestore = true;
      sim.runFor(4000);
      return false;
    }
    if (prng.chance(0.3)) store.outageUntilMs = sim.scheduler.nowMs + prng.unit() * 5000;
    sim.awaitWhole('the nodes do not go on after the disowning');
    sim.runFor(Math.max(0, store.outageUntilMs - sim.scheduler.nowMs));
    if (prng.chance(0.6)) this.#meetStray(clusterId);
    this.#isRunning = false;
    sim.mayRestore = mayRestore;
    sim.runFor(1000);
    sim.awaitWhole('the cluster does not stay whole');
    return true;
  }

  #restartBeside(store: SimStore, clusterId: string): void {
    const [sim, prng] = [this.#sim, this.#prng];
    sim.trace(`--- a trial replaces ${clusterId}, whose nodes restart`);
    sim.orders.current = undefined;
    sim.orders.givenElsewhere(clusterId);
    sim.mayRestore = prng.chance(0.4);
    for (const pod of sim.pods) {
      pod.restored = undefined;
      pod.kill();
    }
    store.addTrial(TRIAL, clusterId);
    const { acknowledged } = sim.ledger.counts;
    const allWait = (): boolean => sim.present.every(({ successor }) => successor !== undefined);
    sim.runFor(prng.unit() * 8000);
    // A node that starts during an outage may serve, so the store fails only once all of them wait.
    if (allWait()) {
      store.outageUntilMs = sim.scheduler.nowMs + prng.unit() * 4000;
      sim.runFor(store.outageUntilMs - sim.scheduler.nowMs);
    }
    if (sim.ledger.counts.acknowledged > acknowledged)
      throw new Violation('unheeded', `${clusterId} takes writes beside its successor`);
  }

  /** The trial was not stopped, and its leader answers at one address while the nodes restart, one of them empty. */
  #meetStray(clusterId: string): void {
    const sim = this.#sim;
    const [pod, empty] = this.#prng.chance(0.5) ? sim.present : sim.present.toReversed();
    const own = pod!.process!.answer!({ from: pod!.address, incarnation: pod!.incarnation!, wish: 'look' });
    const answer = {
      ...(own as MemberAnswer),
      clusterId: TRIAL,
      leads: true,
      replaces: clusterId,
      founding: undefined,
    };
    sim.trace(`--- the leader of the trial answers for ${pod!.address.name}`);
    this.#stray = { pod: pod!, answer };
    for (const each of sim.present) each.kill();
    if (this.#prng.chance(0.5)) empty!.wipe();
    sim.runFor(3000);
    const waiting = sim.present.find(({ successor }) => successor !== undefined);
    if (waiting !== undefined)
      throw new Violation('disowned', `${waiting.address.name} waits for the disowned cluster`);
    this.#stray = undefined;
    sim.awaitWhole('the nodes do not go on beside the disowned cluster');
  }

  /** Returns the answer of the trial's leader, if that has taken this pod's address. */
  answerAt(pod: Pod): InquiryAnswer | undefined {
    return this.#stray?.pod === pod ? this.#stray.answer : undefined;
  }

  resumed(successor: string | undefined): void {
    this.counts['directories resumed']++;
    if (this.#sim.store?.clusters.get(successor ?? '')?.isDisowned !== true)
      throw new Violation('resumed', `a node goes back to its directory, although ${successor} is not disowned`);
  }

  /** Called before a directory is made. */
  creates({ clusterId, founding }: NewMember, givesUpDirectory: boolean): void {
    if ([clusterId, founding?.backup?.clusterId].includes(TRIAL))
      throw new Violation('disowned', `a directory of ${clusterId} continues the disowned cluster`);
    if (this.#isRunning && givesUpDirectory)
      throw new Violation('disowned', `a node gives up its whole directory for ${clusterId}`);
  }
}
