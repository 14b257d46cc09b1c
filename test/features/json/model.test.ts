// Random documents, paths and writes, beside the same on plain JavaScript values.
import { expect, test } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import { Harness } from '../../commands/harness.ts';
import { freshSeed } from '../../lib/seeds.ts';

type Json = null | boolean | number | string | Json[] | { [name: string]: Json };
type Container = Record<string, Json>;
/** A value's container, and its name or index there. */
type Place = readonly [Container, string];
type PathSegment = readonly [text: string, follow: (place: Place) => Place[]];

const NAMES = ['a', 'b', 'c', 'ü', 'x'.repeat(40)];
const TEXTS = ['', 'x', 'a"b\\\n', '雪\u{1f600}', 'y'.repeat(29), 'z'.repeat(300)];

const pick = <Item>(random: Prng, items: readonly Item[]): Item => items[random.between(0, items.length - 1)]!;
const valueAt = ([container, name]: Place): Json => container[name]!;
const isContainer = (value: Json): boolean => typeof value === 'object' && value !== null;
const isObject = (value: Json): value is Container => isContainer(value) && !Array.isArray(value);
const childrenOf = (place: Place): Place[] =>
  isContainer(valueAt(place)) ? Object.keys(valueAt(place)!).map((name) => [valueAt(place) as Container, name]) : [];
const elementsOf = (place: Place): Place[] => (Array.isArray(valueAt(place)) ? childrenOf(place) : []);
const within = (place: Place): Place[] => [place, ...childrenOf(place).flatMap(within)];

function anyValue(random: Prng, depth: number): Json {
  const some = (): Json[] => Array.from({ length: random.between(0, 4) }, () => anyValue(random, depth - 1));
  const kind = depth > 0 && random.between(0, 3) > 0 ? random.between(4, 5) : random.between(0, 3);
  if (kind === 4) return some();
  if (kind === 5) return Object.fromEntries(some().map((value) => [pick(random, NAMES), value]));
  return [null, random.between(0, 1) === 1, random.between(0, 20) / 2 - 5, pick(random, TEXTS)][kind]!;
}

function anySegment(random: Prng): PathSegment {
  const [name, index, bound] = [pick(random, NAMES), random.between(-3, 3), random.between(-3, 3)];
  const named = (place: Place): Place[] => childrenOf(place).filter((child) => child[1] === name);
  const isLarge = (place: Place): boolean => typeof valueAt(place) === 'number' && (valueAt(place) as number) > bound;
  return pick<PathSegment>(random, [
    [`.${name}`, named],
    [`["${name}"]`, named],
    ['.*', childrenOf],
    [`[${index}]`, (place) => elementsOf(place).filter((_, i, { length }) => i === index || i === length + index)],
    [`[${index}:${bound}]`, (place) => elementsOf(place).slice(index, bound)],
    ['[::-1]', (place) => elementsOf(place).reverse()],
    [`..${name}`, (place) => within(place).flatMap(named)],
    ['..*', (place) => within(place).flatMap(childrenOf)],
    [`[?(@>${bound})]`, (place) => childrenOf(place).filter(isLarge)],
    [`[?(@.${name})]`, (place) => childrenOf(place).filter((child) => named(child).length > 0)],
  ]);
}

/** Returns the places without repeats. */
const distinct = (places: readonly Place[]): Place[] =>
  places.filter(
    ([container, name], i) => places.findIndex((other) => other[0] === container && other[1] === name) === i,
  );

/** Makes a random write on the places, and returns its name and the arguments behind the path. */
function anyWrite(random: Prng, places: readonly Place[]): string[] {
  const value = JSON.stringify(anyValue(random, 1));
  const values = places.map(valueAt);
  const arrays = values.filter((each) => Array.isArray(each));
  const change = (type: string, to: (old: never) => Json): void =>
    places.forEach((place) => typeof valueAt(place) === type && (place[0][place[1]] = to(valueAt(place) as never)));
  switch (random.between(0, 8)) {
    case 0:
      for (const [container, name] of places) container[name] = JSON.parse(value) as Json;
      return ['JSON.SET', value, 'XX'];
    case 1:
      for (const [container, name] of places.toSorted((a, b) => (Number(b[1]) || 0) - (Number(a[1]) || 0)))
        if (Array.isArray(container)) container.splice(Number(name), 1);
        else delete container[name];
      return ['JSON.DEL'];
    case 2:
      change('number', (old: number) => old + 1.5);
      return ['JSON.NUMINCRBY', '1.5'];
    case 3:
      change('string', (old: string) => `${old}é!`);
      return ['JSON.STRAPPEND', '"é!"'];
    case 4:
      change('boolean', (old: boolean) => !old);
      return ['JSON.TOGGLE'];
    case 5:
      for (const array of arrays) array.push(JSON.parse(value) as Json, 1);
      return ['JSON.ARRAPPEND', value, '1'];
    case 6:
      for (const array of arrays) array.unshift(JSON.parse(value) as Json);
      return ['JSON.ARRINSERT', '0', value];
    case 7:
      for (const array of arrays) array.shift();
      return ['JSON.ARRPOP', '0'];
    default:
      for (const array of arrays) array.splice(0, Infinity, ...array.slice(1, 3));
      return ['JSON.ARRTRIM', '1', '2'];
  }
}

function patched(target: Json | undefined, patch: Json): Json {
  if (!isObject(patch)) return patch;
  const result = target !== undefined && isObject(target) ? { ...target } : {};
  for (const [name, value] of Object.entries(patch))
    if (value === null) delete result[name];
    else result[name] = patched(result[name], value);
  return result;
}

const node = new Harness();
const run = (...args: string[]): unknown => node.runList(args.map((arg) => Buffer.from(arg)));
const get = (key: string, path: string): string =>
  Buffer.from(run('JSON.GET', key, path) as string, 'latin1').toString();

test('paths find the same values, and writes leave the same document in its one packed form', () => {
  const seed = freshSeed();
  const random = new Prng(seed);
  let changed = 0;
  for (let round = 0; round < 600; round++) {
    const holder = { root: anyValue(random, 4) };
    run('JSON.SET', 'k', '$', JSON.stringify(holder.root, null, round % 3));
    for (let i = 0; i < 4; i++) {
      const segments = Array.from({ length: random.between(1, 3) }, () => anySegment(random));
      const path = `$${segments.map(([text]) => text).join('')}`;
      const places = segments.reduce<Place[]>((found, [, follow]) => found.flatMap(follow), [[holder, 'root']]);
      const before = JSON.stringify(holder.root);
      expect(get('k', path), `seed ${seed}: ${path} of ${before}`).toBe(JSON.stringify(places.map(valueAt)));
      const [name, ...rest] = anyWrite(random, distinct(places));
      run(name!, 'k', path, ...rest);
      expect(get('k', '.'), `seed ${seed}: ${name} ${path} ${rest.join(' ')} of ${before}`).toBe(
        JSON.stringify(holder.root),
      );
      changed += Number(JSON.stringify(holder.root) !== before);
    }
    const digest = { ...node.keyspace.digest() };
    node.run('RESTORE', 'k', 0, node.run('DUMP', 'k') as string, 'REPLACE');
    expect({ ...node.keyspace.digest() }, `seed ${seed}`).toEqual(digest);
  }
  expect(changed).toBeGreaterThan(100);
});

test('JSON.MERGE follows RFC 7396', () => {
  const seed = freshSeed();
  const random = new Prng(seed);
  for (let round = 0; round < 2000; round++) {
    const [target, patch] = [{ a: anyValue(random, 3) }, { a: anyValue(random, 3), b: anyValue(random, 2) }];
    run('JSON.SET', 'k', '$', JSON.stringify(target));
    run('JSON.MERGE', 'k', '$', JSON.stringify(patch));
    expect(get('k', '.'), `seed ${seed}`).toBe(JSON.stringify(patched(target, patch)));
  }
});

test('a damaged text is accepted exactly if JavaScript accepts it', () => {
  const seed = freshSeed();
  const random = new Prng(seed);
  const parsed = (text: string): unknown => {
    try {
      return JSON.stringify(JSON.parse(text));
    } catch (thrown) {
      return (thrown as Error).name;
    }
  };
  for (let round = 0; round < 5000; round++) {
    const characters = [...JSON.stringify(anyValue(random, 2))];
    characters.splice(
      random.between(0, characters.length),
      random.between(0, 1),
      pick(random, ['', ...'"\\,:[]{}-.0 \tu']),
    );
    const text = characters.join('');
    expect(
      run('JSON.SET', 'k', '$', text) === 'OK' ? parsed(get('k', '.')) : 'SyntaxError',
      `seed ${seed}: ${text}`,
    ).toBe(parsed(text));
  }
});
