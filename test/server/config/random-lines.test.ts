// Random edits, restarts and CONFIG SETs, beside a model of what an operator expects. The operator writes versions of
// one file, and each node gets them in their order, but late or with gaps. LINE_SEEDS sets the number of runs.
// Tier: ci
import { expect, test } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { Members, NOTE } from './line-members.ts';

const SEEDS = Number(process.env['LINE_SEEDS'] ?? 4);
const ACTIONS = 30;
const IDS = [1, 2, 3];
/** So few that the versions often return to a value. */
const VALUES = [100, 200, 300, 400];

type Fault = 'nothing else' | 'CONFIG REWRITE' | 'lost directories';

interface NodeModel {
  /** Version that the node has last got, and the value in its file. */
  version: number;
  value: number;
  /** Versions with which the node has started. */
  readonly got: Set<number>;
  /** True if no software can know which version the node has. */
  isUnknown: boolean;
}

class Operator {
  readonly story: string[] = [];
  /** True once a late node has overridden a change with an alert. The model ends there. */
  isAlerted = false;
  readonly #members = new Members('maxmemory 100');
  readonly #random: Prng;
  readonly #versions = [100];
  /** Versions that have taken effect. */
  readonly #counted: number[] = [];
  readonly #nodes = IDS.map((): NodeModel => ({ version: 0, value: 100, got: new Set(), isUnknown: false }));

  constructor(random: Prng) {
    this.#random = random;
  }

  act(fault: Fault): void {
    const id = this.#random.pick(IDS);
    const node = this.#nodes[id - 1]!;
    const draw = this.#random.below(12);
    if (draw < 3) this.#give(id, this.#write());
    else if (draw < 6) {
      const later = [...this.#counted, this.#versions.length - 1].filter((version) => version > node.version);
      if (later.length > 0) this.#give(id, this.#random.pick(later));
    } else if (draw < 8) this.#restart(id);
    else if (draw < 10) {
      this.story.push(`CONFIG SET ${this.story.length + 1}`);
      this.#members.set('maxmemory', String(this.story.length));
    } else if (draw < 11) this.#rollOut();
    else if (fault === 'CONFIG REWRITE') {
      this.story.push(`n${id} rewrites`);
      expect(this.#members.rewrite(id)).toBeUndefined();
      node.value = this.#members.maxmemory;
    } else if (fault === 'lost directories') {
      this.story.push(`n${id} loses its directory`);
      this.#members.filesOf(id).contents.delete(NOTE);
      node.isUnknown = true;
      this.#restart(id);
    }
  }

  #write(): number {
    return this.#versions.push(this.#random.pick(VALUES.filter((value) => value !== this.#versions.at(-1)))) - 1;
  }

  #restart(id: number): void {
    this.story.push(`n${id} restarts`);
    const { entries } = this.#members;
    this.#members.restart(id);
    expect(this.#members.entries, 'an unchanged line logs nothing').toBe(entries);
  }

  #rollOut(): void {
    const version = this.#write();
    const isNewToAll = this.#nodes.every(({ value }) => value !== this.#versions[version]);
    for (const id of this.#random.shuffle([...IDS])) this.#give(id, version);
    if (!isNewToAll) return;
    const { alerts, maxmemory } = this.#members;
    expect([maxmemory, alerts], 'an edit on all nodes takes effect').toEqual([this.#versions[version], []]);
  }

  /** Restarts a node with a version of the file. */
  #give(id: number, version: number): void {
    const [members, node, value] = [this.#members, this.#nodes[id - 1]!, this.#versions[version]!];
    this.story.push(`n${id} gets version ${version}: ${value}`);
    const { counted, maxmemory } = members;
    members.restart(id, `maxmemory ${value}`);
    const hasCounted = members.counted > counted;
    const isChanged = value !== node.value;
    if (version > (this.#counted.at(-1) ?? 0)) {
      const isUpToDate = !node.isUnknown && this.#counted.every((one) => node.got.has(one));
      if (isChanged && isUpToDate) expect(hasCounted, 'a new edit on a node that is not behind counts').toBe(true);
      if (hasCounted) this.#counted.push(version);
      else node.isUnknown = true;
    } else if (hasCounted) {
      expect(node.isUnknown, 'a late node overrides nothing').toBe(true);
      expect(members.alerts, 'a doubtful edit is loud').not.toEqual([]);
      this.isAlerted = true;
    }
    expect(members.maxmemory).toBe(hasCounted ? value : maxmemory);
    if (isChanged && members.maxmemory !== value)
      expect(members.alerts, 'an edit without effect is loud').toContainEqual(expect.stringContaining(`of n${id} `));
    Object.assign(node, { version, value });
    if (isChanged) node.got.add(version);
  }
}

test.each<Fault>(['nothing else', 'CONFIG REWRITE', 'lost directories'])(
  'a late node overrides nothing, and a new edit takes effect, with %s',
  (fault) => {
    for (let run = 0; run < SEEDS; run++) {
      const seed = freshSeed();
      const operator = new Operator(new Prng(seed));
      try {
        for (let i = 0; i < ACTIONS && !operator.isAlerted; i++) operator.act(fault);
      } catch (thrown) {
        throw new Error(`seed ${seed}:\n${operator.story.join('\n')}`, { cause: thrown });
      }
    }
  },
);
