// Clients that share the budget of connections on one node.
import { afterEach, describe, expect, test, vi } from 'vitest';
import { KiB, MiB } from '../../../src/base/limits.ts';
import { LINK_USER } from '../../../src/commands/acl/users.ts';
import { metricsSource } from '../../../src/server/info/metrics-source.ts';
import { metricsText } from '../../../src/server/info/metrics.ts';
import { DEADLOCK_MS, OUTPUT_ALLOWANCE_BYTES, STUCK_MS } from '../../../src/server/sessions/client-memory.ts';
import { ManualNode, type ManualSocket, resp } from '../manual-node.ts';

/** This limit leaves the connections their least budget, of which one command may take 10 MiB. */
const LIMIT = ['--memory-limit', '240mb'];
const BUDGET_BYTES = 16 * MiB;
const TICK_MS = 100;

const text = (bytes: number): string => 'x'.repeat(bytes);
const times = (count: number, command: readonly string[]): Uint8Array[] => Array<Uint8Array>(count).fill(resp(command));

/** Client whose bytes wait in the kernel while the node has paused its socket. */
class Sender {
  readonly socket: ManualSocket;
  /** Replies that the kernel holds. The node's writes do not move when this falls a little. */
  kernelBytes = 4 * MiB;
  #unsent: Uint8Array;

  constructor(node: ManualNode, ...commands: Uint8Array[]) {
    this.socket = node.connect();
    this.#unsent = Buffer.concat(commands);
    Object.assign(this.socket, {
      kernelQueues: () => ({ inputBytes: this.unsentBytes, outputBytes: this.kernelBytes }),
    });
  }

  get unsentBytes(): number {
    return this.#unsent.length;
  }

  /** Delivers one read. Returns false if the node takes nothing. */
  step(bytes = 64 * KiB): boolean {
    if (this.socket.paused || this.socket.closing || this.#unsent.length === 0) return false;
    this.socket.sendBytes(this.#unsent.subarray(0, bytes));
    this.#unsent = this.#unsent.subarray(bytes);
    return true;
  }
}

/** Lets all send and the log commit, until nothing moves. Returns the most that the budget counted. */
function settle(node: ManualNode, senders: readonly Sender[]): number {
  let peakBytes = 0;
  for (let hasMoved = true; hasMoved;) {
    hasMoved = senders.filter((sender) => sender.step()).length > 0;
    peakBytes = Math.max(peakBytes, node.server.clientMemory.budget.usedBytes);
    if (node.commitAll().length > 0) hasMoved = true;
  }
  return peakBytes;
}

function pass(node: ManualNode, senders: readonly Sender[], ms: number): void {
  for (let passedMs = 0; passedMs < ms; passedMs += TICK_MS) {
    node.clock.pass(TICK_MS);
    settle(node, senders);
  }
}

function ask(node: ManualNode, command: string): string {
  const sender = new Sender(node, resp(command.split(' ')));
  settle(node, [sender]);
  return sender.socket.take();
}

/** Adds so many MiB to the data, without a run of the cron. */
function grow(node: ManualNode, count: number): void {
  for (let i = 0; i < count; i++) expect(ask(node, `SET grown:${i} ${text(MiB - KiB)}`)).toBe('+OK\r\n');
}

const field = (node: ManualNode, name: string): number =>
  Number(new RegExp(`^${name}:(\\d+)`, 'm').exec(node.server.info(undefined, ['clients']))![1]);

afterEach(() => void (ManualNode.serverOptions = {}));

describe('a client that is held back', () => {
  test('is read ahead by one read, is not closed, and loses nothing', () => {
    const node = ManualNode.leader(...LIMIT, '--timeout', '1');
    const senders = Array.from({ length: 20 }, () => new Sender(node, ...times(1000, ['SET', 'k', text(1000)])));
    expect(ask(node, 'CLIENT PAUSE 60000 WRITE')).toBe('+OK\r\n');
    pass(node, senders, 500);
    for (const sender of senders) expect(sender.unsentBytes).toBeGreaterThan(930 * KiB);
    expect(field(node, 'clients_budget_used')).toBeGreaterThan(20 * 60 * KiB);
    expect(ask(node, 'CLIENT UNPAUSE')).toBe('+OK\r\n');
    pass(node, senders, 500);
    for (const { socket } of senders) expect([socket.closing, socket.take()]).toEqual([false, '+OK\r\n'.repeat(1000)]);
  });

  test('is read on while it is blocked, so that its end is noticed, but only while memory is plenty', () => {
    const node = ManualNode.leader(...LIMIT);
    const blocking = (count: number): Sender =>
      new Sender(node, resp(['BLPOP', 'list', '0']), ...times(count, ['ECHO', text(1000)]));
    const [modest, greedy] = [blocking(200), blocking(8000)];
    settle(node, [modest]);
    settle(node, [greedy]);
    expect([modest.unsentBytes, modest.socket.paused, greedy.socket.paused]).toEqual([0, false, true]);
    expect(field(node, 'clients_budget_used')).toBeLessThan(3 * MiB);
    node.server.ended(modest.socket);
    expect(modest.socket.closing).toBe(true);
    pass(node, [greedy], 2 * STUCK_MS);
    ask(node, 'RPUSH list a');
    pass(node, [greedy], TICK_MS);
    expect([greedy.socket.closing, greedy.unsentBytes]).toEqual([false, 0]);
  });

  test('queues reads only within its allowance once the budget is crowded', () => {
    const node = ManualNode.leader(...LIMIT);
    const pipeline = [resp(['SET', 'k', 'v']), ...times(1000, ['GET', 'k'])];
    const senders = Array.from({ length: 50 }, () => new Sender(node, ...pipeline));
    for (const sender of senders) sender.step();
    expect(field(node, 'clients_budget_used')).toBeLessThan(BUDGET_BYTES);
    expect(field(node, 'clients_budget_waiting')).toBeGreaterThan(40);
    pass(node, senders, TICK_MS);
    for (const { socket } of senders) expect(socket.take()).toBe(`+OK\r\n${'$1\r\nv\r\n'.repeat(1000)}`);
    expect(field(node, 'clients_budget_used')).toBe(0);
  });
});

describe('a large command', () => {
  test.each([
    ['values', [resp(['DEL', text(7 * MiB)])], ':0\r\n'],
    ['commands of many values', [resp(['DEL', ...Array<string>(70).fill(text(100 * KiB))])], ':0\r\n'],
    [
      'transactions',
      [resp(['MULTI']), ...times(7, ['DEL', text(MiB)]), resp(['EXEC'])],
      `+OK\r\n${'+QUEUED\r\n'.repeat(7)}*7\r\n${':0\r\n'.repeat(7)}`,
    ],
  ])('six clients send %s that fit only one at a time, and all finish', (_, commands, replies) => {
    const node = ManualNode.leader(...LIMIT);
    const senders = Array.from({ length: 6 }, () => new Sender(node, ...commands, ...commands));
    expect(settle(node, senders)).toBeLessThanOrEqual(BUDGET_BYTES);
    for (const { socket } of senders) expect(socket.take()).toBe(replies + replies);
    expect(field(node, 'clients_budget_used')).toBeLessThan(64 * KiB);
  });

  test('is not read before it has its memory, while small commands pass; INFO and the metrics show that', () => {
    const node = ManualNode.leader(...LIMIT);
    const [first, second] = [0, 1].map(() => new Sender(node, resp(['DEL', text(9 * MiB)]))) as [Sender, Sender];
    for (const sender of [first, second]) sender.step(100);
    expect([first.socket.paused, second.socket.paused]).toEqual([false, true]);
    expect([ask(node, `SET k ${text(100 * KiB)}`), ask(node, 'PING')]).toEqual(['+OK\r\n', '+PONG\r\n']);
    expect([field(node, 'clients_budget'), field(node, 'clients_budget_waiting')]).toEqual([BUDGET_BYTES, 1]);
    expect(Math.round(field(node, 'clients_budget_used') / MiB)).toBe(9);
    const metrics = metricsText(metricsSource(node.server));
    expect(metrics).toContain(`\nholdfast_clients_budget_bytes ${BUDGET_BYTES}\n`);
    expect(metrics).toMatch(/\nholdfast_clients_budget_used_bytes 9\d{6}\n/);
    expect(metrics).toContain('\nholdfast_clients_budget_waiting 1\n');
  });

  test('does not wait behind those of clients if another shard or a standby sends it', () => {
    const node = ManualNode.leader(...LIMIT);
    const senders = [9, 9, 3].map((size) => new Sender(node, resp(['ECHO', text(size * MiB)])));
    [...node.server.sessions.values()].at(-1)!.account = LINK_USER;
    for (const sender of senders) sender.step(100);
    expect(senders.map(({ socket }) => socket.paused)).toEqual([false, true, false]);
  });

  test('is refused on its way if the data take the memory that it has borrowed', () => {
    const node = ManualNode.leader('--memory-limit', '400mb');
    const sender = new Sender(node, resp(['DEL', text(80 * MiB)]), resp(['PING']));
    sender.step();
    grow(node, 120);
    expect(sender.socket.take()).toMatch(/^-OOM too much input at once/);
    expect(settle(node, [sender])).toBeLessThan(MiB);
    expect(sender.socket.take()).toBe('+PONG\r\n');
  });

  test('is refused by its header if it can never fit, and the connection goes on', () => {
    const node = ManualNode.leader(...LIMIT);
    const sender = new Sender(node, resp(['INCR', 'n']), resp(['SET', 'k', text(11 * MiB), 'NX']), resp(['INCR', 'n']));
    sender.step(100);
    node.commitAll();
    expect(sender.socket.take()).toMatch(
      /^:1\r\n-OOM too much input at once: the command has 115\d{5} bytes or more, .* for 10485760; /,
    );
    expect(settle(node, [sender])).toBeLessThan(MiB);
    expect(sender.socket.take()).toBe(':2\r\n');
  });

  test('passes if the data leave memory for it', () => {
    const node = ManualNode.leader('--memory-limit', '400mb');
    expect(ask(node, `SET k ${text(60 * MiB)}`)).toBe('+OK\r\n');
  });

  test('aborts a transaction that can never fit, which then runs nothing', () => {
    const node = ManualNode.leader(...LIMIT);
    const commands = [resp(['MULTI']), resp(['INCR', 'n']), ...times(30, ['DEL', text(MiB)]), resp(['EXEC'])];
    const sender = new Sender(node, ...commands, resp(['EXISTS', 'n']));
    expect(settle(node, [sender])).toBeLessThanOrEqual(BUDGET_BYTES);
    expect(sender.socket.take()).toMatch(
      /^\+OK\r\n(\+QUEUED\r\n){31}-EXECABORT .*OOM too much input at once: the transaction has .*\r\n:0\r\n$/,
    );
  });

  test('still meets client-query-buffer-limit', () => {
    const node = ManualNode.leader(...LIMIT, '--client-query-buffer-limit', '1mb');
    const sender = new Sender(node, resp(['DEL', text(2 * MiB)]));
    settle(node, [sender]);
    expect([sender.socket.closing, field(node, 'clients_budget_used')]).toEqual([true, 0]);
  });
});

describe('a client that holds memory', () => {
  function twoLargeCommands(): { node: ManualNode; holder: Sender; waiter: Sender } {
    const node = ManualNode.leader(...LIMIT);
    const [holder, waiter] = [0, 1].map(() => new Sender(node, resp(['DEL', text(9 * MiB)]))) as [Sender, Sender];
    holder.step();
    return { node, holder, waiter };
  }

  test('and sends only single bytes is closed and logged, but only once another one waits', () => {
    const { node, holder, waiter } = twoLargeCommands();
    const warn = vi.spyOn(node.server.log, 'warn');
    for (let ms = 0; ms < 2 * STUCK_MS; ms += TICK_MS) {
      holder.step(1);
      node.clock.pass(TICK_MS);
    }
    expect(holder.socket.closing).toBe(false);
    pass(node, [waiter], 3 * TICK_MS);
    expect([holder.socket.closing, waiter.socket.take()]).toEqual([true, ':0\r\n']);
    expect(warn).toHaveBeenCalledWith(expect.anything(), expect.stringContaining('holds memory without progress'));
    warn.mockRestore();
  });

  test('and sends slowly stays', () => {
    const { node, holder, waiter } = twoLargeCommands();
    for (let ms = 0; ms < 3 * STUCK_MS; ms += TICK_MS) {
      holder.step(KiB);
      pass(node, [waiter], TICK_MS);
    }
    settle(node, [holder, waiter]);
    expect([holder.socket.take(), waiter.socket.take()]).toEqual([':0\r\n', ':0\r\n']);
  });

  test('and waits for this node stays, as does the one that waits for it', () => {
    const { node, holder, waiter } = twoLargeCommands();
    expect(ask(node, 'CLIENT PAUSE 60000 WRITE')).toBe('+OK\r\n');
    ask(node, 'CONFIG SET timeout 1');
    settle(node, [holder]);
    pass(node, [waiter], 3 * STUCK_MS);
    expect([holder.socket.closing, waiter.socket.closing, waiter.socket.paused]).toEqual([false, false, true]);
    ask(node, 'CLIENT UNPAUSE');
    pass(node, [holder, waiter], TICK_MS);
    expect([holder.socket.take(), waiter.socket.take()]).toEqual([':0\r\n', ':0\r\n']);
  });
});

describe('a client that sends a whole pipeline before it reads', () => {
  function pipeline(node: ManualNode, bytes: number): Sender {
    const sender = new Sender(node, ...times(bytes / (64 * KiB), ['ECHO', text(64 * KiB)]));
    sender.socket.reads = false;
    return sender;
  }

  test('finishes if its replies fit', () => {
    const node = ManualNode.leader('--memory-limit', '300mb');
    const sender = pipeline(node, 50 * MiB);
    pass(node, [sender], 2 * STUCK_MS);
    expect([sender.socket.closing, sender.unsentBytes]).toEqual([false, 0]);
    expect(sender.socket.drain()).toBeGreaterThan(50 * MiB);
    expect(field(node, 'clients_budget_used')).toBeLessThan(64 * KiB);
  });

  test('is closed and logged after a minute if they do not; others are served meanwhile', () => {
    const node = ManualNode.leader(...LIMIT);
    const sender = pipeline(node, 30 * MiB);
    pass(node, [sender], STUCK_MS / 2);
    expect([sender.socket.closing, ask(node, 'INCR n')]).toEqual([false, ':1\r\n']);
    expect(sender.socket.bufferedBytes).toBeLessThan(BUDGET_BYTES + 128 * KiB);
    pass(node, [sender], DEADLOCK_MS - STUCK_MS);
    expect(sender.socket.closing).toBe(false);
    const warn = vi.spyOn(node.server.log, 'warn');
    pass(node, [sender], STUCK_MS);
    expect([sender.socket.closing, field(node, 'clients_budget_used') < 64 * KiB]).toEqual([true, true]);
    expect(warn).toHaveBeenCalledWith(expect.anything(), expect.stringContaining('send shorter pipelines'));
    warn.mockRestore();
  });

  test('is closed after a minute if its next command waits for the memory of its own replies', () => {
    const node = ManualNode.leader(...LIMIT);
    const sender = new Sender(node, resp(['ECHO', text(7 * MiB)]), resp(['ECHO', text(9.5 * MiB)]));
    sender.socket.reads = false;
    pass(node, [sender], DEADLOCK_MS - STUCK_MS);
    expect(sender.socket.closing).toBe(false);
    pass(node, [sender], 2 * STUCK_MS);
    expect(sender.socket.closing).toBe(true);
  });

  test('finishes beyond the budget if the process has the memory, also with values that need a reservation', () => {
    ManualNode.serverOptions = { processMemory: { residentBytes: () => 100 * MiB, release: () => undefined } };
    const node = ManualNode.leader(...LIMIT);
    const sender = new Sender(node, ...times(200, ['ECHO', text(200 * KiB)]));
    sender.socket.reads = false;
    pass(node, [sender], STUCK_MS);
    expect([sender.socket.closing, sender.unsentBytes]).toEqual([false, 0]);
    expect(sender.socket.drain()).toBeGreaterThan(2 * BUDGET_BYTES);
    pass(node, [], 2 * TICK_MS);
    expect(node.server.clientMemory.budget.loanBytes).toBe(0);
  });

  test.for([
    ['finishes in the memory that the process has kept unused', 30 * MiB, false],
    ['has that memory given back only once while it waits', 0, true],
  ] as const)('%s', ([, unusedBytes, waits]) => {
    let keptBytes = unusedBytes;
    const release = vi.fn(() => void (keptBytes = 0));
    let residentBytes = (): number => 100 * MiB;
    ManualNode.serverOptions = { processMemory: { residentBytes: () => residentBytes(), release } };
    const node = ManualNode.leader(...LIMIT);
    const { ceiling, clientMemory } = node.server;
    const baseBytes = ceiling.processBytesMax - (waits ? 63 : 93) * MiB;
    residentBytes = () => baseBytes + keptBytes + clientMemory.budget.outputBytes;
    const sender = new Sender(node, ...times(160, ['ECHO', text(200 * KiB)]));
    sender.socket.reads = false;
    pass(node, [sender], STUCK_MS);
    expect([sender.socket.closing, sender.unsentBytes > 0]).toEqual([false, waits]);
    expect(release).toHaveBeenCalledOnce();
  });

  test('finishes in the memory of another one, if both do not fit together', () => {
    const node = ManualNode.leader(...LIMIT);
    const senders = [pipeline(node, 12 * MiB), pipeline(node, 12 * MiB)];
    pass(node, senders, 3 * STUCK_MS);
    expect(senders.filter(({ socket }) => !socket.closing).map((sender) => sender.unsentBytes)).toEqual([0]);
  });

  test('is never closed while it reads, however slowly', () => {
    const node = ManualNode.leader(...LIMIT);
    const senders = Array.from({ length: 10 }, () => pipeline(node, 4 * MiB));
    for (let ms = 0; ms < 2 * STUCK_MS; ms += TICK_MS) {
      pass(node, senders, TICK_MS);
      for (const { socket } of senders) socket.takeSome(Math.min(KiB, socket.bufferedBytes));
      expect(field(node, 'clients_budget_used')).toBeLessThan(BUDGET_BYTES);
    }
    expect(senders.filter(({ socket }) => socket.closing)).toEqual([]);
  });
});

describe('a client that has sent all its commands', () => {
  function worker(node: ManualNode, count: number, key = 'grown:0'): Sender {
    const sender = new Sender(node, ...times(count, ['GET', key]));
    sender.socket.reads = false;
    return sender;
  }

  /** Returns the whole MiB that the client reads until nothing more comes. */
  function readAll(node: ManualNode, { socket }: Sender): number {
    let bytes = 0;
    for (; socket.bufferedBytes > 0 && !socket.closing; pass(node, [], TICK_MS)) bytes += socket.drain();
    return Math.round(bytes / MiB);
  }

  test.each([
    ['240mb', 1],
    ['240mb', 2],
    ['512mb', 1],
  ])('may pause for any time under a limit of %s, as one of %i, and gets no more memory', (limit, count) => {
    const node = ManualNode.leader('--memory-limit', limit);
    grow(node, 1);
    const workers = Array.from({ length: count }, () => worker(node, 200));
    pass(node, workers, DEADLOCK_MS + STUCK_MS);
    expect(field(node, 'clients_budget_used')).toBeLessThan(OUTPUT_ALLOWANCE_BYTES + 2 * MiB);
    expect(ask(node, 'GET grown:0').length).toBeGreaterThan(MiB - KiB);
    for (const each of workers) expect(readAll(node, each)).toBe(200);
  });

  test('stays while only the kernel shows that it reads, and is closed for another once it stops', () => {
    const node = ManualNode.leader(...LIMIT);
    ask(node, `SET large ${text(9 * MiB)}`);
    const slow = worker(node, 5, 'large');
    settle(node, [slow]);
    const waiter = new Sender(node, resp(['DEL', text(9 * MiB)]));
    for (let ms = 0; ms < 3 * STUCK_MS; ms += TICK_MS) {
      slow.kernelBytes -= 10 * KiB;
      pass(node, [waiter], TICK_MS);
    }
    expect([slow.socket.closing, waiter.socket.take()]).toEqual([false, '']);
    pass(node, [waiter], 2 * STUCK_MS);
    expect([slow.socket.closing, waiter.socket.take()]).toEqual([true, ':0\r\n']);
  });

  test('is not closed for a long reply that does not fit beside that of another: the read is refused', () => {
    const node = ManualNode.leader('--memory-limit', '400mb');
    grow(node, 1);
    const readers = [55, 110].map((count) => new Sender(node, resp(['MGET', ...Array<string>(count).fill('grown:0')])));
    readers[0]!.socket.reads = false;
    for (const reader of readers) pass(node, [reader], TICK_MS);
    expect(readers.map(({ socket }) => socket.closing)).toEqual([false, false]);
    expect(readers[1]!.socket.take()).toMatch(/^-ERR a reply is longer than \d+ bytes; ask for less/);
  });
});

describe('the resident size of the process', () => {
  /** Returns a node whose process has `otherBytes` beside its unsent replies, and a client that sends on unread. */
  function unreadReplies(otherBytes: number) {
    const process = { otherBytes, garbageBytes: 0, unsentBytes: (): number => 0 };
    ManualNode.serverOptions = {
      processMemory: {
        residentBytes: () => process.otherBytes + process.garbageBytes + process.unsentBytes(),
        release: () => void (process.garbageBytes = 0),
      },
    };
    const node = ManualNode.leader('--memory-limit', '512mb');
    grow(node, 1);
    const sender = new Sender(node, ...times(10_000, ['GET', 'grown:0']));
    const { socket } = sender;
    socket.reads = false;
    process.unsentBytes = () => (socket.closing ? 0 : socket.bufferedBytes);
    pass(node, [sender], STUCK_MS / 2);
    return { node, process, socket };
  }

  test('limits the replies that the formula would allow', () => {
    const { socket } = unreadReplies(350 * MiB);
    expect(socket.closing).toBe(false);
    expect(socket.bufferedBytes).toBeGreaterThan(115 * MiB);
    expect(socket.bufferedBytes).toBeLessThan(130 * MiB);
  });

  test('limits the next reply to what unsent ones leave', () => {
    const { node, process } = unreadReplies(300 * MiB);
    expect(ask(node, `MGET${' grown:0'.repeat(150)}`)).toMatch(/^-ERR a reply is longer than 33554432 bytes/);
    expect(process.unsentBytes()).toBeGreaterThan(0);
  });

  test('closes their client near the limit, but not for garbage', () => {
    const { node, process, socket } = unreadReplies(300 * MiB);
    process.garbageBytes = 90 * MiB;
    node.clock.pass(3 * TICK_MS);
    expect([socket.closing, process.garbageBytes]).toEqual([false, 0]);
    process.otherBytes += 90 * MiB;
    node.clock.pass(3 * TICK_MS);
    expect(socket.closing).toBe(true);
  });
});

describe("the connections' own memory", () => {
  /** The ceiling is 15 MiB, and its margin 8 MiB. */
  const connect = (node: ManualNode, bytes: number): ManualSocket[] =>
    Array.from({ length: bytes / (8 * KiB) }, () => node.connect());

  test('lowers the ceiling beyond its margin, until the connections end', () => {
    const node = ManualNode.leader(...LIMIT);
    const sockets = connect(node, 16 * MiB);
    grow(node, 6);
    pass(node, [], TICK_MS);
    const write = `SET k ${text(2 * MiB)}`;
    expect(ask(node, write)).toMatch(/^-OOM .* lowered by fragmentation or connections/);
    for (const socket of sockets) socket.destroy();
    pass(node, [], 1000);
    expect(ask(node, write)).toBe('+OK\r\n');
  });

  test('makes a full node refuse further clients', () => {
    const node = ManualNode.leader(...LIMIT);
    grow(node, 12);
    const sockets = connect(node, 12 * MiB);
    const refused = sockets.filter(({ closing }) => closing);
    expect(sockets.length - refused.length).toBeGreaterThan(1024);
    expect(refused.at(-1)?.take()).toBe('-ERR max number of clients reached\r\n');
  });
});
