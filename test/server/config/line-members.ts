// Members whose configuration files a test edits, and which it restarts.
import { expect } from 'vitest';
import type { Alert } from '../../../src/base/alert.ts';
import { EntryKind, makeEntry } from '../../../src/base/entry.ts';
import { MACHINE_VERSION } from '../../../src/base/machine-version.ts';
import { REPLICATED_SETTING_NAMES } from '../../../src/base/replicated-settings.ts';
import { makeBootstrapEntry } from '../../../src/engine/machine/bootstrap.ts';
import { RecordKind } from '../../../src/engine/machine/record-codec.ts';
import { commandFrame } from '../../../src/resp/frame.ts';
import { ChangedLines } from '../../../src/server/config/changed-lines.ts';
import { LoginKeeper } from '../../../src/server/sessions/login-keeper.ts';
import { SERVICES } from '../../lib/features.ts';
import { BOOT, ManualNode } from '../manual-node.ts';
import { MemoryFiles } from '../memory-files.ts';

export const FILE = '/h.conf';
export const NOTE = '/data/lines.json';
const STEP_MS = 100;
export const ignore = (): void => undefined;

/** Three followers of one log, which commits what they forward when the test says so. */
export class Members {
  readonly files = [1, 2, 3].map(() => new MemoryFiles());
  readonly warnings: string[] = [];
  /** Number of edits that have taken effect, as the members' logs say. */
  counted = 0;
  clusterId = 'c';
  version: number;
  lacksSharedItems = false;
  isRestored = false;
  isNewMember = false;
  isEmpty = false;
  readonly #running = new Map<number, ManualNode>();
  readonly #log: Uint8Array[];
  #passedMs = 0;
  #counter = BOOT;

  constructor(lines: string, version = MACHINE_VERSION, otherFiles: Readonly<Record<string, string>> = {}) {
    for (const files of this.files)
      for (const [path, text] of Object.entries(otherFiles)) files.contents.set(path, text);
    this.version = version;
    this.edit(1, lines);
    const { config } = this.#make(1).server.options;
    const settings = REPLICATED_SETTING_NAMES.map((name) => [name, config.seed()[name]] as const);
    this.#log = [makeBootstrapEntry({ databases: 16, hashKey: new Uint8Array(16), settings }, 1, version)];
    for (const id of [1, 2, 3]) this.restart(id, lines);
  }

  node = (id: number): ManualNode => this.#running.get(id)!;
  filesOf = (id: number): MemoryFiles => this.files[id - 1]!;

  get maxmemory(): number {
    return this.node(3).machine.settings.maxmemory;
  }

  get entries(): number {
    return this.#log.length;
  }

  get #alerts(): Alert[] {
    const services = [...this.#running.values()].flatMap(({ server }) => server.services);
    return services.flatMap((service) => (service instanceof ChangedLines ? service.ownAlerts() : []));
  }

  get alerts(): string[] {
    return this.#alerts.map(({ text }) => text).sort();
  }

  get advice(): string {
    return this.#alerts.map(({ advice }) => advice).join();
  }

  edit(id: number, lines: string): void {
    this.filesOf(id).contents.set(FILE, `dir /data\nnode-id n${id}\n${lines}\n`);
  }

  #make(id: number, ...flags: string[]): ManualNode {
    const warn = (_: object, text: string): void => void this.warnings.push(text);
    const info = (_: object, text: string): void => void (text.startsWith('a changed line') && this.counted++);
    Object.assign(ManualNode, { files: this.filesOf(id), file: FILE, boot: ++this.#counter });
    ManualNode.serverOptions = {
      nodeId: id,
      clusterId: this.clusterId,
      entropy: { uint32: () => ++this.#counter },
      logger: { debug: ignore, info, warn, error: warn },
      services: [
        ...SERVICES,
        () => ({ lacksSharedItems: () => this.lacksSharedItems }),
        (server) => new ChangedLines(server, this),
        (server) => new LoginKeeper(server),
      ],
    };
    const node = new ManualNode(...flags);
    Object.assign(ManualNode, { files: undefined, file: undefined, boot: BOOT, serverOptions: {} });
    node.clock.wallErrorMs = this.#passedMs;
    return node;
  }

  /** Replaces a member's process by one that has replayed the log, and has no leader yet. */
  start(id: number, lines?: string, ...flags: string[]): void {
    this.#running.delete(id);
    this.pass(STEP_MS);
    if (lines !== undefined) this.edit(id, lines);
    const node = this.#make(id, ...flags);
    node.state('follower', 0, 1);
    for (const entry of this.#log) node.commitOther(entry.slice());
    this.#running.set(id, node);
  }

  stop(id: number): void {
    this.#running.delete(id);
  }

  /** Replaces a member's process by one that has replayed only the first entries of the log. */
  startLoading(id: number, entries: number): ManualNode {
    const all = this.#log.splice(entries);
    this.start(id);
    this.#log.push(...all);
    return this.#running.get(id)!;
  }

  /** Stops all members, and goes back to the first entries of the log as another cluster. Their notes stay. */
  restore(entries = this.entries): void {
    this.#running.clear();
    this.#log.splice(entries);
    Object.assign(this, { clusterId: `after-${this.clusterId}`, isRestored: true });
  }

  /** Starts a member on an empty directory. It has the log, but has met no member yet. */
  replace(id: number, lines: string, origin: 'isNewMember' | 'isEmpty' = 'isNewMember'): ManualNode {
    for (const file of [NOTE, '/data/logins.json']) this.filesOf(id).contents.delete(file);
    this[origin] = true;
    this.start(id, lines);
    this[origin] = false;
    return this.node(id);
  }

  /** Connects a member to another, and delivers its questions and their answers. An older one knows no topic. The third member is away. */
  meet(id: number, other: number, machineVersion = MACHINE_VERSION): void {
    const others = [1, 2, 3].filter((one) => one !== id);
    this.node(id).server.peersMet(
      others.map((one) => ({ id: one, name: `n${one}`, machineVersion: one === other ? machineVersion : 0 })),
    );
    this.pass(STEP_MS);
    if (machineVersion < MACHINE_VERSION) return;
    this.#deliver(id, other);
    this.#deliver(other, id);
  }

  #deliver(from: number, to: number): void {
    const { outbox } = this.node(from);
    for (const message of [...outbox]) {
      if (message.type !== 'to-engine' || message.to !== to) continue;
      outbox.splice(outbox.indexOf(message), 1);
      this.node(to).server.fromEngine(from, message.payload);
    }
  }

  lead(id: number): void {
    this.node(id).state('follower', (id % 3) + 1, 1);
  }

  restart(id: number, lines?: string, ...flags: string[]): void {
    this.start(id, lines, ...flags);
    this.lead(id);
    this.commit(id);
  }

  pass(ms: number): void {
    this.#passedMs += ms;
    for (const node of this.#running.values()) node.clock.pass(ms);
  }

  /** Commits what a member has forwarded. With `crashes`, that member never learns of it. */
  commit(id: number, crashes = false): void {
    this.pass(STEP_MS);
    const node = this.node(id);
    if (crashes) this.#running.delete(id);
    for (const forward of node.forwards) {
      node.outbox.splice(node.outbox.indexOf(forward), 1);
      this.append(makeEntry(EntryKind.commands, this.version, forward.count, node.clock.wallMs(), forward.records));
    }
    this.pass(STEP_MS);
  }

  append(entry: Uint8Array): void {
    this.#log.push(entry);
    for (const node of this.#running.values()) node.commitOther(entry.slice());
  }

  set(name: string, value: string): void {
    this.node(3).server.config.set([[name, value]], (error) => expect(error).toBeUndefined());
    this.commit(3);
  }

  /** Logs a command of a node itself. */
  run(...args: readonly (string | number)[]): void {
    const bytes = commandFrame(args);
    this.node(3).engine.submitInternal(RecordKind.command, 0, (builder) => builder.put(bytes, 0, bytes.length), ignore);
    this.commit(3);
  }

  rewrite = (id: number): string | undefined => this.node(id).server.config.rewrite();
}
