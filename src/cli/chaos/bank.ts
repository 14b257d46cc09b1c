// Workload that moves money between accounts by a script. No read ever shows another total, or a debt. Where the server
// undoes what fails, some transfers pay first, and only then find that the money is missing.
import type { Prng } from '../../base/prng.ts';
import type { Caller } from './client.ts';
import { HalfWay } from './half-way.ts';
import type { Answer } from './models.ts';
import { ask, insist, type Notes, type Workload } from './workload.ts';

const ACCOUNTS = Array.from({ length: 8 }, (_, i) => `{bank}:${i}`);
const EACH = 100;
const TRANSFER = `
if tonumber(redis.call('GET', KEYS[1])) < tonumber(ARGV[1]) then return 0 end
redis.call('DECRBY', KEYS[1], ARGV[1])
redis.call('INCRBY', KEYS[2], ARGV[1])
return 1`;
const NO_COVER = 'no cover';
const CREDIT_FIRST = `
redis.call('INCRBY', KEYS[2], ARGV[1])
assert(tonumber(redis.call('GET', KEYS[1])) >= tonumber(ARGV[1]), '${NO_COVER}')
redis.call('DECRBY', KEYS[1], ARGV[1])
return 1`;
const WITHDRAW = `
local left = redis.call('DECRBY', KEYS[1], ARGV[1])
return left >= 0 and left or redis.error_reply('ERR ${NO_COVER}')`;

export class Bank implements Workload {
  readonly name = 'bank';
  readonly #notes: Notes;
  readonly #halfWay: HalfWay;

  constructor(notes: Notes) {
    this.#notes = notes;
    this.#halfWay = new HalfWay(notes, this.name, NO_COVER);
  }

  async prepare(client: Caller): Promise<void> {
    await insist(this.#notes, this.name, client, 'MSET', ...ACCOUNTS.flatMap((account) => [account, String(EACH)])); // at most 16: names and sums of eight accounts
    await this.#halfWay.probe(client);
  }

  async act(client: Caller, random: Prng): Promise<void> {
    if (random.chance(0.3)) {
      const outcome = await ask(this.#notes, this.name, client, 'MGET', ...ACCOUNTS); // at most 8: as many as there are
      if (outcome?.kind === 'answered') this.#check(outcome.reply);
      return;
    }
    const [from = '', to = ''] = random.shuffle([...ACCOUNTS]);
    const amount = String(1 + random.below(EACH));
    switch (this.#halfWay.isUndone ? random.below(3) : 0) {
      case 0:
        await ask(this.#notes, this.name, client, 'EVAL', TRANSFER, '2', from, to, amount);
        break;
      case 1:
        await this.#halfWay.script(client, ['EVAL', CREDIT_FIRST, '2', from, to, amount]);
        break;
      default:
        await this.#halfWay.transaction(client, [
          ['INCRBY', to, amount],
          ['EVAL', WITHDRAW, '1', from, amount],
        ]);
    }
  }

  async finish(client: Caller): Promise<void> {
    this.#check((await insist(this.#notes, this.name, client, 'MGET', ...ACCOUNTS)).reply); // at most 8: as many as there are
  }

  #check(reply: Answer | undefined): void {
    const balances = (reply as readonly Answer[]).map(Number);
    const total = balances.reduce((sum, balance) => sum + balance, 0);
    if (total !== EACH * ACCOUNTS.length || balances.some((balance) => !(balance >= 0))) {
      this.#notes.violated({
        workload: this.name,
        text: `the accounts had ${balances.join(', ')}: ${total} in total, expected ${EACH * ACCOUNTS.length}`,
      });
    }
  }
}
