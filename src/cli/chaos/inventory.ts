// Workload that sells items by a script: never more than there were, and every acknowledged order remains.
import type { Prng } from '../../base/prng.ts';
import type { Caller } from './client.ts';
import type { Answer } from './models.ts';
import { ask, insist, type Notes, type Workload } from './workload.ts';

const STOCK = 200;
const ORDER_MAX = 5;
const SOLD_OUT = -1;
const SELL = `
local left = tonumber(redis.call('GET', KEYS[1]) or ARGV[3]) - tonumber(ARGV[2])
if left < 0 then return ${SOLD_OUT} end
redis.call('SET', KEYS[1], left)
redis.call('HSET', KEYS[2], ARGV[1], ARGV[2])
return left`;

interface Item {
  readonly stock: string;
  readonly orders: string;
  readonly acknowledged: string[];
  readonly unknown: Set<string>;
}

export class Inventory implements Workload {
  readonly name = 'inventory';
  readonly #notes: Notes;
  readonly #items: Item[] = [];
  #orders = 0;

  constructor(notes: Notes) {
    this.#notes = notes;
    this.#another();
  }

  #another(): void {
    const name = `{inventory:${this.#items.length + 1}}`;
    this.#items.push({ stock: `${name}:left`, orders: `${name}:orders`, acknowledged: [], unknown: new Set() });
  }

  async act(client: Caller, random: Prng): Promise<void> {
    const item = this.#items.at(-1)!;
    const order = `order:${++this.#orders}`;
    const outcome = await ask(
      this.#notes,
      this.name,
      client,
      'EVAL',
      SELL,
      '2',
      item.stock,
      item.orders,
      order,
      String(random.between(1, ORDER_MAX)),
      String(STOCK),
    );
    if (outcome?.kind === 'unknown') item.unknown.add(order);
    if (outcome?.kind !== 'answered') return;
    if (outcome.reply !== SOLD_OUT) item.acknowledged.push(order);
    else if (item === this.#items.at(-1)) this.#another();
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
    if (stray.length > 0) violated(`orders refused but stored: ${stray.join(', ')}`);
  }
}
