// Records the writes that service-check.ts judges. Each node gets one client that never leaves it, unlike the clients of
// the workloads.
import fs from 'node:fs/promises';
import { setTimeout as pause } from 'node:timers/promises';
import { errorOf, RespClient } from '../../client/resp-client.ts';
import { createFileAside } from '../../platform/create.ts';
import type { Member } from './client.ts';
import type { Interval, Writes } from './service-check.ts';

const WRITE_EVERY_MS = 20;
const SYNC_EVERY_MS = 100;
const CONNECT_MS_MAX = 1000;

export class ServiceProbes {
  /** Acknowledged writes by node. */
  readonly writes: readonly Writes[];
  readonly #syncs: Interval[] = [];
  /** Time at which the machine's pending or next sync is due. */
  #dueMs = performance.now();
  readonly #clients: (RespClient | undefined)[] = [];
  readonly #running: Promise<unknown>;
  #isOver = false;

  /** `file`: a scratch file on the nodes' disk. */
  constructor(members: readonly Member[], file: string) {
    const writes = members.map((): Interval[] => []);
    this.writes = writes;
    this.#running = Promise.all([
      this.#keepSyncing(file),
      ...members.map((member, node) => this.#keepWriting(member, node, writes[node]!)),
    ]);
    // `stop` throws the error.
    this.#running.catch(() => undefined);
  }

  /** Synced writes of this process, each from the time when it was due. A pending one counts with its age. */
  get machine(): Writes {
    const nowMs = performance.now();
    return nowMs > this.#dueMs ? [...this.#syncs, { fromMs: this.#dueMs, toMs: nowMs }] : this.#syncs;
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    for (const client of this.#clients) client?.close();
    await this.#running;
  }

  async #keepWriting(member: Member, node: number, writes: Interval[]): Promise<void> {
    for (let count = 0; !this.#isOver; count++) {
      try {
        let client = this.#clients[node];
        if (client?.closed !== false)
          client = this.#clients[node] = await RespClient.connect({ ...member, password: '' }, CONNECT_MS_MAX);
        if (this.#isOver) return client.close();
        const fromMs = performance.now();
        const reply = await client.sendNow(['SET', `service:${node}`, count]);
        if (errorOf(reply) === undefined) writes.push({ fromMs, toMs: performance.now() });
      } catch {
        // A sick node may close or refuse the connection, which shows as a gap.
      }
      await pause(WRITE_EVERY_MS);
    }
  }

  async #keepSyncing(file: string): Promise<void> {
    const handle = await createFileAside(file, 'w');
    try {
      while (!this.#isOver) {
        await handle.write('.', 0);
        await handle.datasync();
        this.#syncs.push({ fromMs: this.#dueMs, toMs: performance.now() });
        this.#dueMs = performance.now() + SYNC_EVERY_MS;
        await pause(SYNC_EVERY_MS);
      }
    } finally {
      await handle.close();
      await fs.rm(file);
    }
  }
}
