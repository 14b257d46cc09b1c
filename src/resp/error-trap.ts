// Reply that passes everything on but errors, and keeps the first of those. It never counts as dropped, so a handler
// gives it the same errors on every node, whether or not the client is there.
import { GuardedReply } from './guarded-reply.ts';
import type { Reply } from './reply.ts';

export class ErrorTrap extends GuardedReply {
  readonly #protocol: 2 | 3;
  /** First error, also one among the elements of a reply. */
  text: string | undefined;

  constructor(client: Reply, protocol: 2 | 3) {
    super((thrown) => {
      throw thrown;
    });
    this.guard(client);
    this.#protocol = protocol;
  }

  /** Asks the client's reply too: a recording must know that its shape depends on the protocol. */
  override get protocol(): 2 | 3 {
    void super.protocol;
    return this.#protocol;
  }

  override get isDropped(): boolean {
    return false;
  }

  override error(text: string): void {
    this.text ??= text;
  }
}
