// Generates the clients' commands. Strings (r…) are set, appended to and deleted. Counters (c…) are only incremented,
// by command and by script. Accounts (a…) exchange sums by scripts, of which some fail half way. Lists (q…) are queues. Hashes (h…) have fields that
// expire. Large values (g…) are made by short commands, which apply may hold or refuse; the model does not know them.
//
// Values are unique, and so is each record's payload within its session, so that records in the log can be identified.
import { BATCH_TARGET_BYTES, MiB } from '../../src/base/limits.ts';
import type { Prng } from '../../src/base/prng.ts';
import type { WorkloadProfile } from './workload.ts';

export const CHANNEL = 'news';
/** Part of the errors by which scripts fail after they have written. */
export const ON_PURPOSE = 'on purpose';

export const SCRIPTS = {
  add: "return redis.call('INCRBY', KEYS[1], ARGV[1])",
  move: "redis.call('DECRBY', KEYS[1], ARGV[1]) return redis.call('INCRBY', KEYS[2], ARGV[1])",
  /** The random number must be the same on every node. */
  dice: "redis.call('SET', KEYS[1], math.random(1, 1000000) .. ARGV[1]) return redis.call('GET', KEYS[1])",
  /** These two often need no log. The first has an argument only to be unique. */
  peek: "return redis.call('GET', KEYS[1])",
  claim: "return redis.call('GET', KEYS[1]) or redis.call('SET', KEYS[1], ARGV[1]) and ARGV[1]",
  /** Must leave no trace, nor serve a blocked client or abort a WATCH. No subscriber accepts a message with number 0. */
  spoil: `redis.call('DECRBY', KEYS[1], ARGV[1]) redis.call('RPUSH', KEYS[2], 'undone') redis.call('DEL', KEYS[3])
    if ARGV[1] % 2 == 0 then redis.call('SET', KEYS[4], 'undone', 'PX', 50) else redis.call('DEL', KEYS[4]) end
    redis.call('PUBLISH', '${CHANNEL}', 'undone 0 0') error('${ON_PURPOSE}')`,
  /** An error that is returned undoes nothing. */
  regret: `redis.call('INCRBY', KEYS[1], ARGV[1]) return redis.error_reply('ERR ${ON_PURPOSE}')`,
} as const;

export const ATOMIC_EXEC = ['HOLDFAST', 'ATOMIC', 'EXEC'];
/** Last command of an atomic transaction that must be undone. */
export const REFUSAL = ['EVAL', `return redis.error_reply('ERR ${ON_PURPOSE}')`, '0'];

export const mustFail = (commands: readonly (readonly string[])[]): boolean => commands.at(-1)?.[1] === REFUSAL[1];

const ACCOUNTS = 3;
const QUEUES = 2;
const HASHES = 2;
const FIELDS = 3;
const USERS = 2;
const LARGE_VALUES = 2;

export interface Run {
  /** False while the log has an older machine version. */
  readonly undoesScripts: boolean;
  uniqueValue(): string;
  uniqueNumber(): number;
}

export class Commands {
  readonly #profile: WorkloadProfile;
  readonly #prng: Prng;
  readonly #run: Run;

  constructor(profile: WorkloadProfile, prng: Prng, run: Run) {
    this.#profile = profile;
    this.#prng = prng;
    this.#run = run;
  }

  read(): string[] {
    const prng = this.#prng;
    if (prng.chance(this.#profile.variety)) return this.#otherRead();
    switch (prng.below(5)) {
      case 0:
        return ['MGET', this.key(), this.key(), this.key()];
      case 1:
        return ['GET', this.#counter()];
      case 2:
        return ['EXISTS', this.key()];
      default:
        return ['GET', this.key()];
    }
  }

  /** `sent`: commands of this session so far. */
  write(sent: number): string[] {
    const prng = this.#prng;
    const { bulkShare, expiryShare, growthShare = 0, variety } = this.#profile;
    if (growthShare > 0 && prng.chance(growthShare)) return this.#growingWrite();
    if (prng.chance(variety)) return this.#otherWrite();
    const value = this.#run.uniqueValue();
    if (bulkShare > 0 && prng.chance(bulkShare)) return ['SET', this.key(), value.padEnd(BATCH_TARGET_BYTES, '.')];
    if (prng.chance(expiryShare)) {
      return prng.chance(0.5)
        ? ['SET', this.key(), value, 'PX', String(20 + prng.below(1500)), ...(prng.chance(0.3) ? ['NX'] : [])]
        : ['PEXPIRE', this.key(), String(20 + 7 * sent)];
    }
    switch (prng.below(7)) {
      case 6:
        return ['EVAL', prng.pick([SCRIPTS.peek, SCRIPTS.claim]), '1', this.key(), value];
      case 0:
        return ['INCRBY', this.#counter(), String(this.#run.uniqueNumber())];
      case 1:
        return ['APPEND', this.key(), value];
      case 2:
        return ['DEL', this.key(), `x${value}`];
      case 3:
        return ['MSET', this.key(), value, this.key(), `${value}b`];
      default:
        return ['SET', this.key(), value];
    }
  }

  /** Returns a BLPOP that usually waits up to half a second, sometimes two. */
  wait(): string[] {
    const ms = 20 + this.#prng.below(this.#prng.chance(0.7) ? 500 : 2000);
    return ['BLPOP', this.#of('q', QUEUES), (ms / 1000 + this.#run.uniqueNumber() * 1e-9).toFixed(9)];
  }

  key(): string {
    return this.#of('r', this.#profile.registers);
  }

  #counter(): string {
    return this.#of('c', this.#profile.counters);
  }

  #of(family: string, count: number): string {
    return `${family}${this.#prng.below(count)}`;
  }

  #otherRead(): string[] {
    switch (this.#prng.below(4)) {
      case 0:
        return ['LRANGE', this.#of('q', QUEUES), '0', '-1'];
      case 1:
        return ['MGET', ...Array.from({ length: ACCOUNTS }, (_, i) => `a${i}`)];
      default:
        return ['HGET', this.#of('h', HASHES), this.#of('f', FIELDS)];
    }
  }

  #growingWrite(): string[] {
    const [key, number] = [this.#of('g', LARGE_VALUES), this.#run.uniqueNumber()];
    if (this.#prng.chance(0.3)) return ['SETEX', key, '3600', `v${number}`];
    return ['SETRANGE', key, String(this.#prng.pick([MiB, MiB, 16 * MiB])), String(number).padStart(8, '0')];
  }

  /** Returns a script on accounts. Some fail, and choose further keys by the amount. */
  #transfer(from: string, to: string, amount: number): string[] {
    const kind = this.#run.undoesScripts ? amount % 7 : 0;
    if (kind < 3) return ['EVAL', SCRIPTS.move, '2', from, to, String(amount)];
    if (kind === 3) return ['EVAL', SCRIPTS.regret, '1', to, String(amount)];
    const keys = [from, `q${amount % QUEUES}`, `h${amount % HASHES}`, `r${(amount >> 1) % this.#profile.registers}`];
    return ['EVAL', SCRIPTS.spoil, '4', ...keys, String(amount)];
  }

  #otherWrite(): string[] {
    const prng = this.#prng;
    const number = String(this.#run.uniqueNumber());
    switch (prng.below(10)) {
      case 0:
        return ['EVAL', SCRIPTS.add, '1', this.#counter(), number];
      case 1:
      case 2:
        return this.#transfer(this.#of('a', ACCOUNTS), this.#of('a', ACCOUNTS), Number(number));
      case 3:
        return ['EVAL', SCRIPTS.dice, '1', 'dice', `.${number}`];
      case 4:
        return [
          'ACL',
          'SETUSER',
          this.#of('u', USERS),
          prng.chance(0.5) ? 'on' : 'off',
          prng.chance(0.5) ? '+@read' : '-@all',
          `~v${number}`,
        ];
      case 5:
      case 6:
        return ['HSET', this.#of('h', HASHES), this.#of('f', FIELDS), `v${number}`];
      case 7:
        return [
          'HPEXPIRE',
          this.#of('h', HASHES),
          String(20 + (Number(number) % 997)),
          'FIELDS',
          '2',
          this.#of('f', FIELDS),
          `x${number}`,
        ];
      default:
        return ['RPUSH', this.#of('q', QUEUES), `v${number}`];
    }
  }
}
