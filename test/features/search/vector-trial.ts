// A node with one index of vectors that gets cells early, and the same vectors as plain values.
import { expect } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import { Asker, slicingLeader, type Arg } from './asker.ts';

export type Vector = readonly number[];

export interface TrialOptions {
  readonly algorithm?: string;
  readonly dimensions?: number;
  readonly metric?: 'L2' | 'IP' | 'COSINE';
  readonly isJson?: boolean;
  readonly unitsPerMs?: number;
  readonly seed?: number;
}

export const EXACT_MAX = 100;
export const blobOf = (vector: Vector): string => Buffer.from(Float64Array.from(vector).buffer).toString('latin1');

function dot(a: Vector, b: Vector): number {
  let sum = 0;
  for (let i = 0; i < a.length; i++) sum += a[i]! * b[i]!;
  return sum;
}

const DISTANCES = {
  L2: (a: Vector, b: Vector) => a.reduce((sum, each, i) => sum + (each - b[i]!) * (each - b[i]!), 0),
  IP: (a: Vector, b: Vector) => 1 - dot(a, b),
  COSINE: (a: Vector, b: Vector) => 1 - (dot(a, b) / Math.sqrt(dot(a, a) * dot(b, b)) || 0),
};

export class VectorTrial extends Asker {
  readonly random: Prng;
  /** Vectors by key. A key is a number, which the field n has too. */
  readonly vectors = new Map<number, Vector>();
  readonly #options: Required<TrialOptions>;
  readonly #topics: Vector[];

  constructor(given: TrialOptions = {}) {
    const usual = { algorithm: 'HNSW', dimensions: 24, metric: 'L2', isJson: false, unitsPerMs: 2e5, seed: 1 } as const;
    const options = { ...usual, ...given };
    const { algorithm, dimensions, isJson, metric, seed, unitsPerMs } = options;
    super(slicingLeader(unitsPerMs, EXACT_MAX));
    this.#options = options;
    this.random = new Prng(seed);
    this.#topics = Array.from({ length: 30 }, () => this.noise());
    const fields = isJson ? 'ON JSON SCHEMA $.n AS n NUMERIC $.v AS v' : 'SCHEMA n NUMERIC v';
    const type = `VECTOR ${algorithm} 6 TYPE FLOAT64 DIM ${dimensions} DISTANCE_METRIC ${metric}`;
    expect(this.ask(`FT.CREATE i ${fields} ${type}`)).toBe('OK');
  }

  noise(): Vector {
    return Array.from({ length: this.#options.dimensions }, () => this.random.unit() - this.random.unit());
  }

  clustered(): Vector {
    const topic = this.random.pick(this.#topics);
    return this.noise().map((each, i) => topic[i]! + 0.7 * each);
  }

  put(n: number, v: Vector): void {
    if (this.#options.isJson) this.ask('JSON.SET', n, '$', JSON.stringify({ n, v }));
    else this.ask('HSET', n, 'n', n, 'v', blobOf(v));
    this.vectors.set(n, v);
  }

  delete(n: number): void {
    this.ask('DEL', n);
    this.vectors.delete(n);
  }

  add(count: number, draw = (): Vector => this.clustered()): this {
    for (let i = 0; i < count; i++) this.put(this.vectors.size, draw());
    return this;
  }

  /** Changes the setting, and lets the node do the work that is due. */
  approximate(value = 'yes'): this {
    expect(this.ask('CONFIG', 'SET', 'search-approximate', value)).toBe('OK');
    this.node.clock.pass(200);
    return this;
  }

  /** Returns what FT.INFO says about the field. */
  get state(): string {
    const info = this.ask('FT.INFO i') as unknown[];
    return (info[info.indexOf('vector_search') + 1] as string[])[1]!;
  }

  info(name: string): number {
    return Number(new RegExp(`^${name}:(.*)\r$`, 'm').exec(this.node.server.info(undefined, ['search']))![1]);
  }

  search(vector: Vector, query = '*=>[KNN 10 @v $q]'): Arg[] {
    return ['FT.SEARCH', 'i', query, 'NOCONTENT', 'LIMIT', 0, 10_000, 'PARAMS', 2, 'q', blobOf(vector), 'DIALECT', 2];
  }

  found(vector: Vector, query?: string): number[] {
    const [total, ...keys] = this.ask(...this.search(vector, query)) as unknown[];
    expect(total).toBe(keys.length);
    return keys.map(Number);
  }

  scan(vector: Vector, passes: (n: number) => boolean = () => true, count = 10): number[] {
    return [...this.vectors]
      .filter(([n]) => passes(n))
      .map(([n, each]) => ({ n, distance: DISTANCES[this.#options.metric](each, vector) }))
      .sort((a, b) => a.distance - b.distance || (String(a.n) < String(b.n) ? -1 : 1))
      .slice(0, count)
      .map(({ n }) => n);
  }

  /** Returns the share of the true neighbours that some searches find. */
  recall(draw: () => Vector, query?: string, passes?: (n: number) => boolean): number {
    const hits = Array.from({ length: 25 }, draw).flatMap((vector) => {
      const found = this.found(vector, query);
      return this.scan(vector, passes).map((n) => found.includes(n));
    });
    return hits.filter(Boolean).length / hits.length;
  }
}
