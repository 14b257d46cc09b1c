// Runs one seed of a single cluster with documents and searches, and no other clients.
import { Prng } from '../../../src/base/prng.ts';
import { Clusters } from '../clusters/clusters.ts';

export class DocumentSimulator extends Clusters {
  protected readonly counts = {};
  protected readonly stateText = '';

  protected play(): void {
    const prng = new Prng(this.options.seed, 61);
    const [lastsMs, faultGapMs, searchesExpired] = [2500 + prng.below(3000), 300 + prng.below(1200), prng.chance(0.5)];
    const cluster = this.add(
      'one',
      { faultGapMs },
      {
        wallSkewMs: 0,
        committed: () => undefined,
        serverOptions: () => ({}),
        started: ({ node, server }) => {
          if (node.hasData) server.expiry.active = searchesExpired;
        },
      },
    );
    cluster.begin();
    this.documents?.start();
    while (this.scheduler.step(this.options.chaosMs ?? lastsMs));
    this.heal();
  }
}
