// Keeps a budget that the commands of one log record share. Reads in a transaction run only on their client's node, so
// they share a second one: what they spend must not change what a write does there.

/** Facts about the running command, from its CommandContext. */
export interface RunningCommand {
  readonly mode: 'apply' | 'read';
  readonly isLocalRead: boolean;
  readonly keyspace: { readonly recordNumber: number };
}

export class PerRecord<Budget> {
  #everywhere: { readonly record: number; readonly budget: Budget } | undefined;
  #local: { readonly record: number; readonly budget: Budget } | undefined;

  /** Returns the budget of the command's record. A read outside the log always gets a new one. */
  of({ mode, isLocalRead, keyspace }: RunningCommand, make: () => Budget): Budget {
    if (mode === 'read') return make();
    const record = keyspace.recordNumber;
    const kept = isLocalRead ? this.#local : this.#everywhere;
    if (kept?.record === record) return kept.budget;
    const made = { record, budget: make() };
    if (isLocalRead) this.#local = made;
    else this.#everywhere = made;
    return made.budget;
  }
}
