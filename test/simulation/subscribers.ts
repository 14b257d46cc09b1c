// Subscribers that stay on their nodes, and publishers that change nodes with each message, as a pool does.
//
// A node is *in touch* with a publisher's node if that one has seen it connected during the whole PUBLISH, and has not
// skipped it since it connected. A subscriber is *owed* each acknowledged message that was sent after it had
// subscribed.
//
// Rules:
// - No subscriber gets a message twice.
// - When PUBLISH answers, the subscribers of all nodes in touch have the message. The count includes them, and nobody
//   who does not have it.
// - No subscriber gets a later message of the same process while it is owed one. That also holds among scripts'
//   messages.
// - No message overtakes an acknowledged one that both its sender's node and the subscriber's node had received.
// - Once the faults stop, each subscriber gets all that it is owed, or is closed. Not promised: a message whose node
//   was out of touch with the subscriber's, and has ended since.
import { Prng } from '../../src/base/prng.ts';
import { decodePubSubMessage } from '../../src/server/pubsub/messages.ts';
import type { Operation, SessionHistory } from './checkers/history.ts';
import { Line } from './line.ts';
import type { Life } from './node.ts';
import type { RunOptions, Simulator } from './simulator.ts';
import { Violation } from './trace.ts';
import { encodeCommand } from './workload.ts';

const CHANNEL = 'ledger';
const SCRIPT = "return redis.call('PUBLISH', ARGV[1], ARGV[2])";
const LISTENERS = 3;
const PUBLISHERS = 2;
const SCRIPT_SHARE = 0.2;
const PATIENCE_MS = 2500;

interface Message {
  readonly text: string;
  readonly life: Life;
  readonly sentMs: number;
  answeredMs: number;
  /** Present if a script publishes it. */
  operation?: Operation;
  /** Number that its node has given it, once it has left there. */
  number?: number;
  /** Nodes that were known to have received it when it was answered. */
  readonly receivers: Set<number>;
  readonly heardOn: Life[];
}

interface Listener {
  readonly line: Line;
  subscribedMs: number;
  readonly heard: Set<Message>;
  readonly owed: Set<Message>;
}

/** Knowledge that a process has of another node. */
interface Contact {
  readonly connectedMs: number;
  isSkipped: boolean;
  received: number;
}

export class Subscribers {
  readonly enabled: boolean;
  readonly counts = { 'publishes answered': 0, 'heard late': 0, 'subscribers closed': 0 };
  readonly #sim: Simulator;
  readonly #prng: Prng;
  readonly #messages = new Map<string, Message>();
  readonly #listeners = new Map<number, Listener>();
  /** Start of each process, and its connected nodes. */
  readonly #views = new Map<Life, { readonly startedMs: number; readonly contacts: Map<number, Contact> }>();

  constructor(sim: Simulator, { bugs, part, script, seed, subscribers }: RunOptions) {
    this.#sim = sim;
    this.#prng = new Prng(seed, 841);
    this.enabled = subscribers ?? ((bugs ?? part ?? script) === undefined && this.#prng.chance(0.4));
  }

  start(): void {
    if (!this.enabled) return;
    for (let i = 0; i < LISTENERS; i++) this.#listen(i);
    for (let i = 0; i < PUBLISHERS; i++) this.#publish();
  }

  /** Observes which nodes a new process sees connected, which it skips, and what they report to it. */
  watch(life: Life): void {
    if (!this.enabled) return;
    const { scheduler } = this.#sim;
    const { engine, node, server } = life;
    const contacts = new Map([[node.id, { connectedMs: 0, isSkipped: false, received: Infinity }]]);
    this.#views.set(life, { startedMs: scheduler.nowMs, contacts });
    const peersMet = server.peersMet.bind(server);
    server.peersMet = (others) => {
      const ids = others.filter(({ machineVersion }) => machineVersion > 0).map(({ id }) => id);
      for (const id of contacts.keys()) if (id !== node.id && !ids.includes(id)) contacts.delete(id);
      for (const id of ids)
        if (!contacts.has(id)) contacts.set(id, { connectedMs: scheduler.nowMs, isSkipped: false, received: 0 });
      peersMet(others);
    };
    const warn = server.log.warn.bind(server.log);
    server.log.warn = (fields, text) => {
      const { member } = fields as { readonly member?: string };
      for (const [id, contact] of contacts)
        contact.isSkipped ||= text.startsWith('PUBLISH') && member === (server.group.member(id)?.name ?? String(id));
      warn(fields, text);
    };
    const toEngine = engine.requests.toEngine.bind(engine.requests);
    engine.requests.toEngine = (to, payload) => {
      const sent = decodePubSubMessage(payload);
      if (sent?.type === 'publications')
        for (const [i, { message }] of sent.publications.entries()) {
          const known = this.#messages.get(Buffer.from(message).toString('latin1'));
          if (known !== undefined) known.number = sent.first + i;
        }
      toEngine(to, payload);
    };
    const fromEngine = server.fromEngine.bind(server);
    server.fromEngine = (from, payload) => {
      const [report, contact] = [decodePubSubMessage(payload), contacts.get(from)];
      if (report?.type === 'report' && report.boot === life.boot && contact !== undefined)
        contact.received = Math.max(contact.received, report.received);
      fromEngine(from, payload);
    };
  }

  #anyLife(): Life | undefined {
    const lives = this.#sim.nodes.flatMap(({ life }) => (life?.serves === true ? life : []));
    return lives.length === 0 ? undefined : this.#prng.pick(lives);
  }

  // --- subscribers

  /** Replaces this listener whenever its connection has ended. */
  #listen(slot: number): void {
    const { scheduler, workload } = this.#sim;
    if (workload.stopped) return;
    scheduler.after(this.#prng.unit() * 200, () => this.#listen(slot));
    const before = this.#listeners.get(slot);
    const life = before?.line.isOpen === true ? undefined : this.#anyLife();
    if (life === undefined) return;
    if (before !== undefined && before.subscribedMs < Infinity && before.line.life.node.life === before.line.life)
      this.counts['subscribers closed']++;
    const line = new Line(life, (reply) => {
      // A node refuses until it knows its users.
      if (!Array.isArray(reply)) line.close();
      else if (reply[0] === 'subscribe') listener.subscribedMs = scheduler.nowMs;
      else this.#hears(listener, this.#messages.get(String(reply[2]))!);
    });
    const listener: Listener = { line, subscribedMs: Infinity, heard: new Set(), owed: new Set() };
    this.#listeners.set(slot, listener);
    line.open(() => encodeCommand(['SUBSCRIBE', CHANNEL]));
  }

  #hears({ line, heard, owed }: Listener, message: Message): void {
    const who = `a subscriber of node ${line.life.node.id}`;
    this.#sim.trace(`${who} hears ${message.text}`);
    if (heard.has(message)) throw new Violation('messages', `${who} gets ${message.text} twice`);
    heard.add(message);
    message.heardOn.push(line.life);
    if (owed.delete(message)) this.counts['heard late']++;
    for (const earlier of owed) {
      const isLogged = message.operation !== undefined;
      if (earlier.answeredMs >= message.sentMs || isLogged !== (earlier.operation !== undefined)) continue;
      if (isLogged || earlier.life === message.life)
        throw new Violation('gap', `${who} gets ${message.text}, and has missed ${earlier.text}`);
      if (this.#hadReceived(line.life, earlier) && this.#hadReceived(message.life, earlier))
        throw new Violation('overtaken', `${who} gets ${message.text} before ${earlier.text}`);
    }
  }

  #hadReceived(life: Life, { receivers, sentMs }: Message): boolean {
    return receivers.has(life.node.id) && this.#views.get(life)!.startedMs < sentMs;
  }

  // --- publishers

  /** Sends a script, or a short pipeline of PUBLISH, through any node, and goes on once that is answered. */
  #publish(): void {
    const { history, scheduler, workload } = this.#sim;
    if (workload.stopped) return;
    const life = this.#anyLife();
    if (life === undefined) return void scheduler.after(50, () => this.#publish());
    const isLogged = this.#prng.chance(SCRIPT_SHARE);
    const open = Array.from({ length: isLogged ? 1 : 1 + this.#prng.below(3) }, () => this.#newMessage(life));
    let session: SessionHistory | undefined;
    const goOn = (): void => {
      if (session !== undefined) history.abandon(session);
      line.close();
      scheduler.after(this.#prng.chance(0.7) ? 0.02 : this.#prng.unit() * 100, () => this.#publish());
    };
    const patience = scheduler.after(PATIENCE_MS, () => {
      open.length = 0;
      goOn();
    });
    const line = new Line(life, (reply) => {
      const message = open.shift();
      if (message === undefined) return;
      if (message.operation !== undefined) history.complete(message.operation, reply, scheduler.nowMs);
      if (typeof reply === 'number') this.#answered(message, reply);
      if (open.length > 0) return;
      patience.cancelled = true;
      goOn();
    });
    line.open((id) => {
      if (!isLogged) return open.map(({ text }) => encodeCommand(['PUBLISH', CHANNEL, text])).join('');
      const args = ['EVAL', SCRIPT, '0', CHANNEL, open[0]!.text];
      session = history.newSession(`${life.node.id}:${life.boot}:${id}`, 'linearizable');
      open[0]!.operation = history.invoke(session, 'write', [args], encodeCommand(args), scheduler.nowMs);
      return encodeCommand(args);
    });
  }

  #newMessage(life: Life): Message {
    const text = `m${this.#messages.size + 1}@n${life.node.id}`;
    const sentMs = this.#sim.scheduler.nowMs;
    const message = { text, life, sentMs, answeredMs: Infinity, receivers: new Set<number>(), heardOn: [] };
    this.#messages.set(text, message);
    return message;
  }

  #answered(message: Message, count: number): void {
    const { scheduler } = this.#sim;
    const inTouch = new Set<number>();
    this.#sim.trace(`${message.text} is answered with ${count}`);
    this.counts['publishes answered']++;
    message.answeredMs = scheduler.nowMs;
    for (const [id, { connectedMs, isSkipped, received }] of this.#views.get(message.life)!.contacts) {
      if (received >= (message.number ?? Infinity)) message.receivers.add(id);
      if (!isSkipped && connectedMs < message.sentMs) inTouch.add(id);
    }
    // Messages that have left the publisher's node together with the reply arrive at this same time.
    scheduler.after(0.01, () => {
      for (const { line, subscribedMs, heard, owed } of this.#listeners.values()) {
        if (!line.isOpen || subscribedMs >= message.sentMs || heard.has(message)) continue;
        if (message.operation === undefined && inTouch.has(line.life.node.id))
          throw new Violation('delivery', `${message.text} is answered before node ${line.life.node.id} has it`);
        owed.add(message);
      }
      const least = message.heardOn.filter(({ node }) => inTouch.has(node.id)).length;
      if (message.operation === undefined && (count < least || count > message.heardOn.length))
        throw new Violation('count', `${message.text} counts ${count}, not ${least} to ${message.heardOn.length}`);
    });
  }

  /** True if each subscriber that is still connected has all that is promised. */
  get areServed(): boolean {
    const runs = (life: Life): boolean => life.node.life === life && this.#sim.members.isMember(life.node.id);
    const isPromised = ({ life, operation }: Message): boolean => operation !== undefined || runs(life);
    return [...this.#listeners.values()].every(
      ({ line, owed }) => !line.isOpen || !runs(line.life) || ![...owed].some(isPromised),
    );
  }
}
