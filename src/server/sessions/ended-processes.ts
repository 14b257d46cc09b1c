// Ends the waits of clients whose node has died or restarted. An element that such a client is served reaches nobody,
// whereas a wait that is ended by mistake only costs its client the connection. So a doubt ends the wait.
//
// What must hold:
// - A leader that loses its connection to a member ends that member's waits before it takes another write.
// - A new leader first ends all waits but those of the processes that it knows to be connected. It cannot name these
//   waits, since it may not have applied them yet, so its record names the processes instead.
import type { MemberVersion } from '../../base/interfaces/link.ts';
import { type Origin, putClients, RecordKind, UnblockReason } from '../../engine/machine/record-codec.ts';
import type { ServerHost } from '../host.ts';
import type { Outcome } from '../peer-questions.ts';
import { COUNT, NOTHING, type Topic } from '../peer-topics.ts';

type Host = Pick<ServerHost, 'engine' | 'questions'>;

const BOOT_TOPIC: Topic<null, number> = { name: 'boot', question: NOTHING, answer: COUNT };
/** Stands for a boot that is not known. A process that has it by chance keeps its waits until they are named. */
const NO_BOOT = 0;

export class EndedProcesses {
  readonly #server: Host;
  #others: readonly MemberVersion[] = [];
  /** Boots that members have told since they last connected. */
  readonly #boots = new Map<number, number>();
  /** Members whose answer is awaited. */
  readonly #asked = new Set<number>();
  #hasSeenWaits = false;
  /** Last term that this node has led. */
  #ledTerm = 0;

  constructor(server: Host) {
    this.#server = server;
    server.questions.answerWith(BOOT_TOPIC, () => server.engine.origin.boot);
  }

  /** False until a client has waited, so that a cluster without blocking commands logs nothing for them. */
  get #mayHaveWaits(): boolean {
    return this.#hasSeenWaits || this.#server.engine.machine.waiters.size > 0;
  }

  isDisconnected(node: number): boolean {
    return this.#others.some(({ id, machineVersion }) => id === node && machineVersion === 0);
  }

  /** Takes the process of each waiting client, regularly. Any member may lead next, so all of them learn the boots. */
  saw({ node, boot }: Origin): void {
    const { engine, questions } = this.#server;
    this.#hasSeenWaits = true;
    if (this.#asked.has(node) || node === engine.origin.node || this.#boots.get(node) === boot) return;
    if (this.isDisconnected(node)) return;
    this.#asked.add(node);
    const done = ({ answers }: Outcome<number>): void => {
      this.#asked.delete(node);
      for (const [from, told] of answers) this.#told(from, told);
    };
    questions.ask(BOOT_TOPIC, null, done, { to: [node] });
  }

  #told(node: number, boot: number): void {
    this.#boots.set(node, boot);
    for (const waiter of this.#server.engine.machine.waiters)
      if (waiter.node === node && waiter.boot !== boot) return this.#endOtherBoots([node]);
  }

  peersMet(others: readonly MemberVersion[]): void {
    const left = others.filter(({ id, machineVersion }) => machineVersion === 0 && !this.isDisconnected(id));
    this.#others = others;
    for (const { id } of left) this.#boots.delete(id);
    if (left.length === 0 || !this.#mayHaveWaits) return;
    const ids = left.map(({ id }) => id);
    // The open batch may have both writes that would serve those members' clients, and more of their waits.
    this.#endOtherBoots(ids);
    this.#server.engine.flushNow();
    this.#endOtherBoots(ids);
  }

  /** Must be called before a new leader proposes the writes that have waited for one. */
  stateChanged(): void {
    const { isLeader, logVersion, origin, term } = this.#server.engine;
    // A leader of an old log gets here again once it has raised the log.
    if (!isLeader || logVersion.isBelowFloor || term === this.#ledTerm) return;
    this.#ledTerm = term;
    this.#boots.set(origin.node, origin.boot);
    if (this.#mayHaveWaits) this.#endOtherBoots([origin.node, ...this.#others.map(({ id }) => id)]);
  }

  #endOtherBoots(nodes: readonly number[]): void {
    const { engine } = this.#server;
    if (!engine.isLeader || engine.logVersion.isBelowFloor) return;
    const kept = nodes.map((node) => ({ node, boot: this.#boots.get(node) ?? NO_BOOT, session: 0, sequence: 0 }));
    engine.proposeAlone(RecordKind.unblock, (builder) => putClients(builder, UnblockReason.otherBoots, kept));
  }
}
