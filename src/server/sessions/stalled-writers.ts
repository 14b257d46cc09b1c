// Decides which clients must wait before they write more: all, while too much is on its way to the log; and those with
// long pipelines, while they would delay the others (src/engine/client-backlog.ts).
import type { Engine } from '../../engine/engine.ts';

export class StalledWriters {
  readonly #long = new Set<number>();

  /** Returns whether the client's next write must wait. Its answers or `uncongested` let it continue. */
  stalls(engine: Engine, id: number, pendingWrites: number): boolean {
    if (engine.congested) {
      engine.backpressure.note();
      return true;
    }
    if (this.#long.size > 0) this.#long.delete(id);
    if (!engine.backlog.stalls(pendingWrites, this.#long.size)) return false;
    this.#long.add(id);
    return true;
  }

  closed(id: number): void {
    this.#long.delete(id);
  }
}
