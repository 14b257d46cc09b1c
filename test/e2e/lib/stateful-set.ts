// Plays a StatefulSet with real processes: every pod runs `holdfast start` with the same settings, has a volume that can
// be lost, and is started again if it exits.
import fs from 'node:fs';
import path from 'node:path';
import { onTestFailed, onTestFinished } from 'vitest';
import { MACHINE_VERSION } from '../../../src/base/machine-version.ts';
import { HTTP_PORT_OFFSET, PEER_PORT_OFFSET } from '../../../src/cli/embedded/free-ports.ts';
import { readIdentity } from '../../../src/log/disk/identity-file.ts';
import { removeWhole } from '../../../src/platform/remove-whole.ts';
import { tempDir } from './cluster.ts';
import { HoldfastProcess, runHoldfast } from './node-process.ts';
import { freePorts } from './ports.ts';
import { type Reply, RespClient } from './resp.ts';
import { StoreCopies } from './store-copies.ts';
import { until } from './until.ts';

/** Several processes start at once, on a machine that may be busy. */
const START_MS_MAX = 120_000;

export class StatefulSet {
  readonly dir: string;
  readonly #firstPort: number;
  readonly #running = new Map<number, HoldfastProcess>();
  readonly #processes: (readonly [number, HoldfastProcess])[] = [];
  readonly #copies = new StoreCopies();
  /** Number of pods in `peers`, and further directives, for the pods that start from now on. */
  replicas: number;
  directives: (pod: number) => readonly string[] = () => ['--object-store', ''];

  private constructor(replicas: number, firstPort: number) {
    this.replicas = replicas;
    this.#firstPort = firstPort;
    this.dir = tempDir();
  }

  /** Everything ends with the test. */
  static async make(replicas: number, replicasMax = replicas): Promise<StatefulSet> {
    const set = new StatefulSet(replicas, await freePorts(replicasMax));
    onTestFailed(() => {
      for (let pod = 0; pod < replicasMax; pod++) console.log(`--- hf-${pod}:\n${set.log(pod).slice(-3000)}`);
    });
    onTestFinished(async () => {
      await set.kill(...set.#running.keys());
      removeWhole(set.dir);
    });
    return set;
  }

  get all(): number[] {
    return Array.from({ length: this.replicas }, (_, pod) => pod);
  }

  port(pod: number): number {
    return this.#firstPort + pod;
  }

  volume(pod: number): string {
    return path.join(this.dir, `volume-${pod}`);
  }

  clusterId(pod: number): string {
    return readIdentity(this.volume(pod)).clusterId;
  }

  log(pod: number): string {
    return this.#processes.flatMap(([own, { output }]) => (own === pod ? [output] : [])).join('');
  }

  /** Returns the directives of a pod. */
  argsOf(pod: number): string[] {
    const peers = this.all.map((one) => `hf-${one}=127.0.0.1:${this.port(one) + PEER_PORT_OFFSET}/${this.port(one)}`);
    return [
      ...['--node-id', `hf-${pod}`, '--dir', this.volume(pod), '--bind', '127.0.0.1'],
      ...['--port', String(this.port(pod)), '--http-port', String(this.port(pod) + HTTP_PORT_OFFSET)],
      ...(peers.length === 1 ? [] : ['--peers', peers.join(), '--cluster-secret', 'a-secret-of-this-test']),
      ...this.directives(pod),
    ];
  }

  /** A cluster that was stopped finds its store as if that had been copied meanwhile. */
  start(...pods: readonly number[]): void {
    const args = pods.flatMap((pod) => this.directives(pod));
    const store = args.includes('--object-store') ? args[args.indexOf('--object-store') + 1]! : '';
    if (this.#running.size === 0 && store.startsWith(this.dir)) this.#copies.renewTimes(store);
    for (const pod of pods) {
      fs.mkdirSync(path.join(this.volume(pod), 'lost+found'), { recursive: true });
      this.#run(pod, ['start', ...this.argsOf(pod)]);
    }
  }

  #run(pod: number, args: readonly string[]): void {
    const process = new HoldfastProcess(args);
    this.#running.set(pod, process);
    this.#processes.push([pod, process]);
    void process.exited.then(({ code }) => {
      if (code === 0 && this.#running.get(pod) === process) this.#run(pod, args);
    });
  }

  async kill(...pods: readonly number[]): Promise<void> {
    const processes = pods.flatMap((pod) => this.#running.get(pod) ?? []);
    for (const pod of pods) this.#running.delete(pod);
    for (const process of processes) process.kill('SIGKILL');
    await Promise.all(processes.map(({ exited }) => exited));
  }

  /** Kills the pods, and deletes their volumes. */
  async lose(...pods: readonly number[]): Promise<void> {
    await this.kill(...pods);
    for (const pod of pods) removeWhole(this.volume(pod));
  }

  /** Returns the status and the text of a page. */
  async probe(pod: number, page: string): Promise<string> {
    const response = await fetch(`http://127.0.0.1:${this.port(pod) + HTTP_PORT_OFFSET}/${page}`);
    return `${response.status} ${(await response.text()).trim()}`;
  }

  /** Waits until the page of each pod matches. */
  async shows(page: string, pattern: RegExp, ...pods: readonly number[]): Promise<void> {
    for (const pod of pods) {
      let last = '';
      await until(
        () => `/${page} of hf-${pod} to match ${String(pattern)}; it is: ${last}`,
        async () => pattern.test((last = await this.probe(pod, page))),
        { timeoutMs: START_MS_MAX },
      );
    }
  }

  voting(...pods: readonly number[]): Promise<void> {
    return this.shows('voting', /^200/, ...pods);
  }

  /** Returns the reply, which may be an error. Waits for the port. */
  async send(pod: number, ...args: readonly string[]): Promise<Reply> {
    const client = await until(`the port of hf-${pod}`, () => RespClient.connect(this.port(pod), '127.0.0.1'));
    try {
      return await client.send(...args);
    } finally {
      client.close();
    }
  }

  /** Repeats a command until it has this reply: an election may come at any time on a busy machine. */
  async answers(pod: number, command: string, expected: string): Promise<void> {
    let last: unknown;
    await until(
      () => `${command} on hf-${pod} to give ${expected}, not ${JSON.stringify(last)}`,
      async () => (last = await this.send(pod, ...command.split(' '))) === expected,
    );
  }

  /** Returns the cluster's reply-forms, once the log has the machine version of this build. */
  async replyForms(pod: number): Promise<unknown> {
    await until('the machine version', async () => (await this.info(pod, 'machine_version')) === `${MACHINE_VERSION}`);
    return ((await this.send(pod, 'CONFIG', 'GET', 'reply-forms')) as readonly Reply[])[1];
  }

  async info(pod: number, field: string): Promise<string | undefined> {
    return new RegExp(`^${field}:(.*)\\r$`, 'm').exec((await this.send(pod, 'INFO', 'raft')) as string)?.[1];
  }

  /** Runs a command for a pod, and returns its exit code and output. */
  async holdfast(pod: number, ...args: readonly string[]): Promise<string> {
    const { exit, output } = await runHoldfast([...args, '--to', `127.0.0.1:${this.port(pod)}`], START_MS_MAX + 30_000);
    return `${exit.code} ${output.trim()}`;
  }
}
