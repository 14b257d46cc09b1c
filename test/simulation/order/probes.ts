// Probes of the rules of order. Each has a write acknowledged, mostly by the leader, and at that moment sends a command
// to a node that may not have applied it yet.
//
// Rules:
// - A blocked XREAD gets an entry that is added and deleted at once, unless its node installs a snapshot meanwhile.
// - A subscribe, MONITOR, TRACKING ON, plain PING and plain INFO never wait for the log, and a subscribe ends a wait
//   that is ahead of it.
// These hold unless the node has given up a wait, or has not begun one:
// - The reply to an unsubscribe, RESET, QUIT, TRACKING OFF or a listener's PING comes behind the messages and
//   invalidations of all writes that were acknowledged before it was sent.
// - A PUBLISH does not overtake the message of an acknowledged script or transaction.
// - CONFIG GET, INFO keyspace and MEMORY STATS see acknowledged changes.
import { Gaps } from '../../../src/server/pubsub/gaps.ts';
import type { Operation } from '../checkers/history.ts';
import type { Plain } from '../checkers/model.ts';
import { Violation } from '../trace.ts';
import { type Caller, type Clients, other, type Request, transaction, write } from './caller.ts';
import type { Probe, Prober } from './prober.ts';

const PUBLISH_SCRIPT = "return redis.call('PUBLISH', ARGV[1], ARGV[2])";
/** Replicated setting that no command of the simulation depends on, and its value at first. */
const SETTING = 'hll-sparse-max-bytes';
const SETTING_AT_FIRST = '3000';
/** Turns of its node's thread within which a command that waits for nothing is answered, and the time of each. */
const PROMPT_TURNS = 3;
const TURN_MS = 0.35;

const SUBSCRIPTIONS = [
  { subscribe: 'SUBSCRIBE', unsubscribe: 'UNSUBSCRIBE', publish: 'PUBLISH' },
  { subscribe: 'PSUBSCRIBE', unsubscribe: 'PUNSUBSCRIBE', publish: 'PUBLISH' },
  { subscribe: 'SSUBSCRIBE', unsubscribe: 'SUNSUBSCRIBE', publish: 'SPUBLISH' },
] as const;
const ANY_LISTENERS = [other('PING'), other('RESET'), other('QUIT')];

const show = ({ commands }: Request): string => commands[0]!.join(' ');

export class Probes {
  readonly #clients: Clients;
  readonly #prober: Prober;
  /** Values of SETTING that have been in force, and cannot come back. */
  readonly #oldValues = new Set([SETTING_AT_FIRST]);

  constructor(clients: Clients, prober: Prober) {
    this.#clients = clients;
    this.#prober = prober;
  }

  any(): Probe {
    const { sim, prng } = this.#clients;
    // The dot keeps a key out of the model's strings.
    const name = `probe.${sim.workload.uniqueNumber()}`;
    return prng.pick([
      () => this.#blockedRead(name),
      () => this.#lastMessage(name),
      () => this.#lastInvalidation(name),
      () => this.#publishBehindScript(name),
      () => this.#setting(),
      () => this.#keyCount(name),
      () => this.#prompt(name),
    ])();
  }

  *#blockedRead(key: string): Probe {
    const prober = this.#prober;
    const [reader, writer] = [yield* prober.connect('follower'), yield* prober.connect('leader')];
    const { engine, server } = reader.line.life;
    const xread = reader.send(other('XREAD', 'BLOCK', '0', 'STREAMS', key, '0-0'))[0]!;
    yield () => server.blocked.reads.has(reader.id);
    const { takeovers } = engine;
    yield* prober.ask(writer, write('XADD', key, '1-1', 'f', 'v'), write('DEL', key));
    // A reader that has missed the first entry gets this one.
    yield* prober.ask(writer, write('XADD', key, '2-1', 'f', 'v'));
    yield () => xread.reply !== undefined;
    const reply = JSON.stringify(xread.reply);
    if (engine.takeovers === takeovers) {
      if (reply !== JSON.stringify([[key, [['1-1', ['f', 'v']]]]]))
        throw new Violation('blocked read', `${reader.name} waited for entry 1-1, and got ${reply}`);
      this.#clients.count('held: blocked read');
    }
    yield* prober.ask(writer, write('DEL', key, 'again'));
  }

  *#lastMessage(channel: string): Probe {
    const prober = this.#prober;
    const { prng } = this.#clients;
    const { subscribe, unsubscribe, publish } = prng.pick(SUBSCRIPTIONS);
    const [listener, writer] = [yield* prober.connect('follower'), yield* prober.connect('leader')];
    yield* prober.ask(listener, other(subscribe, channel));
    const last = prng.chance(0.5)
      ? other(unsubscribe, ...(prng.chance(0.5) ? [channel] : []))
      : prng.pick(ANY_LISTENERS);
    yield* this.#afterWrite('last message', writer, this.#logged(publish, channel), listener, last, () =>
      listener.heard.includes('logged'),
    );
  }

  *#lastInvalidation(key: string): Probe {
    const prober = this.#prober;
    const { prng } = this.#clients;
    const [listener, writer] = [yield* prober.connect('follower'), yield* prober.connect('leader')];
    const tracking = prng.chance(0.5)
      ? [other('CLIENT', 'TRACKING', 'ON', 'BCAST', 'PREFIX', key)]
      : [other('CLIENT', 'TRACKING', 'ON'), other('GET', key)];
    yield* prober.ask(listener, other('HELLO', '3'), ...tracking);
    const last = prng.chance(0.5) ? other('CLIENT', 'TRACKING', 'OFF') : prng.pick(ANY_LISTENERS);
    yield* this.#afterWrite(
      'last invalidation',
      writer,
      [write('SET', key, 'v'), write('DEL', key)],
      listener,
      last,
      () => listener.heard.some((each) => each === key || each === null),
    );
  }

  *#publishBehindScript(channel: string): Probe {
    const prober = this.#prober;
    const listener = yield* prober.connect('follower');
    const [publisher, writer] = [yield* prober.connect('follower'), yield* prober.connect('leader')];
    yield* prober.ask(listener, other('SUBSCRIBE', channel));
    const logged = this.#logged('PUBLISH', channel);
    const { heard } = listener;
    const plain = other('PUBLISH', channel, 'plain');
    yield* this.#afterWrite(
      'publish',
      writer,
      logged,
      publisher,
      plain,
      () => heard[0] === 'logged',
      () => heard.length > 0,
    );
  }

  *#setting(): Probe {
    const prober = this.#prober;
    const value = String(Number(SETTING_AT_FIRST) + this.#clients.sim.workload.uniqueNumber());
    const [reader, writer] = [yield* prober.connect('follower'), yield* prober.connect('leader')];
    // Any other value is from a CONFIG SET without a reply, which may take effect at any time.
    const isCurrent = (reply: Plain): boolean => !this.#oldValues.has(String((reply as Plain[])[1]));
    const set = other('CONFIG', 'SET', SETTING, value);
    yield* this.#afterWrite('setting', writer, [set], reader, other('CONFIG', 'GET', SETTING), isCurrent);
    this.#oldValues.add(value);
  }

  *#keyCount(key: string): Probe {
    const prober = this.#prober;
    const { sim, prng } = this.#clients;
    const [reader, writer] = [yield* prober.connect('follower'), yield* prober.connect('leader')];
    for (const change of [write('SET', key, 'v'), write('DEL', key)]) {
      const question = prng.pick([
        other('INFO', 'keyspace'),
        other('INFO', 'cluster', 'keyspace'),
        other('MEMORY', 'STATS'),
      ]);
      yield* this.#afterWrite('key count', writer, [change], reader, question, (reply, { position }) => {
        const keys = Number(/(?:db0:keys=|"keys\.count",)(\d+)/.exec(JSON.stringify(reply))?.[1] ?? 0);
        return sim.history.hasHadKeys(keys, position);
      });
    }
  }

  *#prompt(channel: string): Probe {
    const { prng, count } = this.#clients;
    const caller = yield* this.#prober.connect('follower');
    const subscribe = other(prng.pick(SUBSCRIPTIONS).subscribe, channel);
    const waits = prng.pick([
      other('UNSUBSCRIBE', channel),
      other('CONFIG', 'GET', SETTING),
      other('INFO', 'keyspace'),
    ]);
    const chunks = prng.pick([
      [[subscribe]],
      [[waits, subscribe]],
      [[waits], [subscribe]],
      [[prng.pick([other('PING'), other('INFO'), other('MONITOR'), other('CLIENT', 'TRACKING', 'ON')])]],
    ]);
    // A node that is cut off lets a subscribe wait.
    const isCutOff = (): boolean => caller.line.life.server.checks.all.some((check) => check instanceof Gaps);
    let wasCutOff = isCutOff();
    const last = chunks.flatMap((chunk) => caller.send(...chunk)).at(-1)!;
    // The node's thread counts the time, since it may be stalled.
    let turns = 0;
    const turn = (): void => {
      wasCutOff ||= isCutOff();
      if (turns++ < PROMPT_TURNS) caller.line.life.engineThread.post(TURN_MS, turn);
      else if (last.reply === undefined && caller.line.isOpen && !wasCutOff)
        throw new Violation('prompt', `${caller.name} waits for ${chunks.flat().map(show).join(', ')}`);
    };
    turn();
    yield () => last.reply !== undefined;
    count('held: prompt');
  }

  /** Returns commands that publish the message "logged" through the log. */
  #logged(publish: string, channel: string): Request[] {
    return this.#clients.prng.chance(0.5)
      ? [write('EVAL', PUBLISH_SCRIPT.replace('PUBLISH', publish), '0', channel, 'logged')]
      : transaction('exec', ['DEL', channel], [publish, channel, 'logged']);
  }

  /**
   * Sends `writes`, and `command` as soon as they are acknowledged. Checks the rule once that is answered and
   * `isDecided` holds.
   */
  *#afterWrite(
    rule: string,
    writer: Caller,
    writes: readonly Request[],
    caller: Caller,
    command: Request,
    holds: (reply: Plain, written: Operation) => boolean,
    isDecided = (): boolean => true,
  ): Probe {
    const { prng, count } = this.#clients;
    const { events } = caller.line.life.server.stats;
    // The ticket of an earlier command must not serve this one.
    if (prng.chance(0.5)) caller.send(other('UNSUBSCRIBE', 'nothing'));
    const written = yield* this.#prober.ask(writer, ...writes);
    const { missedCatchUps } = events;
    const { reply } = yield* this.#prober.ask(caller, command);
    if (events.missedCatchUps !== missedCatchUps) return count('excused by a wait given up');
    yield isDecided;
    if (!holds(reply!, written))
      throw new Violation(
        rule,
        `${show(command)} of ${caller.name} overtakes ${show(written)}, which was acknowledged`,
      );
    count(`held: ${rule}`);
  }
}
