// Workload that sells items by a script: never more than there were, and every acknowledged order remains.
// Where the server undoes what fails, some orders fail at their last write, and must leave neither stock nor order.
import type { Prng } from '../../base/prng.ts';
import type { Caller, Outcome } from './client.ts';
import { HalfWay } from './half-way.ts';
import type { Answer } from './models.ts';
import { insist, type Notes, type Workload } from './workload.ts';

const STOCK = 200;
const ORDER_MAX = 5;
const SOLD_OUT = -1;
const PRICE = '5';
/** Price that INCRBY refuses. */
const BAD_PRICE = '4.99';
const BAD_PRICE_CHANCE = 0.2;
const TRANSACTION_CHANCE = 0.3;
const SELL = `
local left = tonumber(redis.call('GET', KEYS[1]) or ARGV[3]) - tonumber(ARGV[2])
if left < 0 then return ${SOLD_OUT} end
redis.call('SET', KEYS[1], left)
redis.call('HSET', KEYS[2], ARGV[1], ARGV[2])
redis.call('INCRBY', KEYS[3], ARGV[4])
return left`;

interface Item {
  readonly stock: string;
  readonly orders: string;
  readonly revenue: string;
  readonly acknowledged: string[];
  readonly unknown: Set<string>;
}

export class Inventory implements Workload {
  readonly name = 'inventory';
  readonly #notes: Notes;
  readonly #halfWay: HalfWay;
  readonly #items: Item[] = [];
  #orders = 0;

  constructor(notes: Notes) {
    this.#notes = notes;
    this.#halfWay = new HalfWay(notes, this.name, 'not an integer');
    this.#another();
  }

  prepare(client: Caller): Promise<void> {
    return this.#halfWay.probe(client);
  }

  #another(): void {
    const name = `{inventory:${this.#items.length + 1}}`;
    this.#items.push({
      stock: `${name}:left`,
      orders: `${name}:orders`,
      revenue: `${name}:revenue`,
      acknowledged: [],
      unknown: new Set(),
    });
  }

  async act(client: Caller, random: Prng): Promise<void> {
    const item = this.#items.at(-1)!;
    const order = `order:${++this.#orders}`;
    const count = String(random.between(1, ORDER_MAX));
    const price = this.#halfWay.isUndone && random.chance(BAD_PRICE_CHANCE) ? BAD_PRICE : PRICE;
    const outcome = await this.#sell(client, item, [order, count, String(STOCK)], price, random);
    // An order with a bad price must not stand, even if its reply was lost.
    if (outcome?.kind === 'unknown' && price === PRICE) item.unknown.add(order);
    if (outcome?.kind !== 'answered' || (price === BAD_PRICE && this.#halfWay.hasFailed(outcome))) return;
    const [left] = [outcome.reply].flat();
    if (typeof left !== 'number' || (price === BAD_PRICE && left !== SOLD_OUT))
      this.#notes.violated({ workload: this.name, text: `${order} at ${price} was answered with: ${String(left)}` });
    else if (left !== SOLD_OUT) item.acknowledged.push(order);
    else if (item === this.#items.at(-1)) this.#another();
  }

  #sell(client: Caller, item: Item, args: string[], price: string, random: Prng): Promise<Outcome | undefined> {
    const sell = ['EVAL', SELL, '3', item.stock, item.orders, item.revenue, ...args];
    return this.#halfWay.isUndone && random.chance(TRANSACTION_CHANCE)
      ? this.#halfWay.transaction(client, [
          [...sell, '0'],
          ['INCRBY', item.revenue, price],
        ])
      : this.#halfWay.script(client, [...sell, price]);
  }

  async finish(client: Caller): Promise<void> {
    for (const item of this.#items) await this.#check(client, item);
  }

  async #check(client: Caller, { stock, orders, acknowledged, unknown }: Item): Promise<void> {
    const left = Number((await insist(this.#notes, this.name, client, 'GET', stock)).reply ?? STOCK);
    const texts = ((await insist(this.#notes, this.name, client, 'HGETALL', orders)).reply as readonly Answer[]).map(
      String,
    );
    const sold = new Map(
      texts.flatMap((order, i): [string, number][] => (i % 2 === 0 ? [[order, Number(texts[i + 1])]] : [])),
    );
    const total = [...sold.values()].reduce((sum, count) => sum + count, 0);
    const violated = (text: string): void => this.#notes.violated({ workload: this.name, text: `${stock}: ${text}` });
    if (left < 0 || left + total !== STOCK)
      violated(`${total} were sold and ${left} are left, but the stock was ${STOCK}`);
    const lost = acknowledged.filter((order) => !sold.has(order));
    if (lost.length > 0) violated(`orders acknowledged and lost: ${lost.join(', ')}`);
    const known = new Set(acknowledged);
    const stray = [...sold.keys()].filter((order) => !known.has(order) && !unknown.has(order));
    if (stray.length > 0) violated(`orders refused or failed, but stored: ${stray.join(', ')}`);
  }
}
