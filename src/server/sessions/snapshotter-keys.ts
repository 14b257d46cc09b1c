// Lets the members' snapshotters log in at this node in a cluster without a cluster-secret, whatever becomes of the
// passwords. Each node gives its snapshotter a key, and tells that key to the members.
//
// What must hold: a key lasts as long as its node's process, and travels only over the peer port, which gives the whole
// log to the same callers.
import type { ServerHost } from '../host.ts';
import { NOTHING, TEXT, type Topic } from '../peer-topics.ts';
import type { Service } from '../service.ts';

type Host = Pick<ServerHost, 'questions'>;

const TOPIC: Topic<null, string> = { name: 'snapshotter-key', question: NOTHING, answer: TEXT };

export class SnapshotterKeys implements Service {
  readonly #server: Host;
  readonly #own: string;
  readonly #keys = new Map<number, string>();
  /** Members that have answered since a member last came or went. */
  readonly #heard = new Set<number>();

  constructor(server: Host, own: string) {
    this.#server = server;
    this.#own = own;
    server.questions.answerWith(TOPIC, () => own);
  }

  snapshotterKeys(): readonly string[] {
    return [this.#own, ...this.#server.questions.members.flatMap((id) => this.#keys.get(id) ?? [])];
  }

  peersMet(): void {
    this.#heard.clear();
  }

  tick(): void {
    const { questions } = this.#server;
    const unheard = questions.connected.filter((id) => !this.#heard.has(id));
    if (unheard.length > 0) questions.tell(TOPIC, null, this.#take, unheard);
  }

  readonly #take = (from: number, key: string | undefined): void => {
    this.#heard.add(from);
    if (key) this.#keys.set(from, key);
  };
}
