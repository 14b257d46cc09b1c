// Receives the operator's order to cut over, for a running import or export: a text on the terminal, or SIGUSR2.

/** Text of the order. The old server then stops taking writes, so a single key pressed by habit must not suffice. */
const ORDER_TEXT = 'cut over';

interface Terminal {
  readonly isTTY?: boolean;
  on(event: 'data', listener: (chunk: Uint8Array) => void): unknown;
  resume?(): unknown;
  unref?(): unknown;
}

export class CutOverOrder {
  readonly #terminal: Terminal;
  #isInvited = false;
  isGiven = false;

  constructor(terminal: Terminal = process.stdin) {
    this.#terminal = terminal;
    process.on('SIGUSR2', () => (this.isGiven = true));
    // Read from the start, or input typed too early would arrive later.
    if (terminal.isTTY !== true) return;
    terminal.on('data', (chunk) => this.#receive(Buffer.from(chunk).toString()));
    // An earlier question for a password leaves the terminal paused.
    terminal.resume?.();
    terminal.unref?.();
  }

  #receive(text: string): void {
    if (this.#isInvited && text.split('\n').some((line) => line.trim().toLowerCase() === ORDER_TEXT))
      this.isGiven = true;
  }

  /** Returns how to give the order. Earlier input does not count. */
  invite(): string {
    this.#isInvited = true;
    return `To cut over: ${this.#terminal.isTTY === true ? `type '${ORDER_TEXT}' and Enter, or ` : ''}kill -USR2 ${process.pid}`;
  }
}
