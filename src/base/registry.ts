// Values that are found by typed keys, so that the core can hold a feature's objects without knowing their types.
import { assert, must } from './assert.ts';

export class Key<T> {
  readonly name: string;
  /** Carries the type only. */
  declare readonly value: T;

  constructor(name: string) {
    this.name = name;
  }
}

export class Registry<Base> {
  readonly #byKey = new Map<Key<Base>, Base>();
  /** Values in the order in which they were added. */
  readonly all: Base[] = [];

  add<T extends Base>(key: Key<T>, value: T): T {
    assert(!this.#byKey.has(key), () => `${key.name} is added twice`);
    this.#byKey.set(key, value);
    this.all.push(value);
    return value;
  }

  get<T extends Base>(key: Key<T>): T {
    return must(this.#byKey.get(key), () => `${key.name} is missing`) as T;
  }
}
