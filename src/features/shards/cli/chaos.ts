// Runs several shards under test, and keeps slots moving between them.
import path from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { must } from '../../../base/assert.ts';
import { errorText } from '../../../base/errors.ts';
import type { Prng } from '../../../base/prng.ts';
import { parseSlotRanges, slotCount, slotRangesText, type SlotRange, SLOTS } from '../../../base/slot-ranges.ts';
import type { Member } from '../../../cli/chaos/client.ts';
import { until } from '../../../cli/chaos/member-faults.ts';
import { HOST } from '../../../cli/chaos/network.ts';
import { ChaosNodes, type Cluster } from '../../../cli/chaos/nodes.ts';
import type { ClusterPlan } from '../../../cli/embedded/nodes.ts';
import type { OwnershipRecord } from '../machine/record.ts';
import { slotProblems } from './list.ts';
import { shardName, shardPlan } from './local.ts';

const POLL_MS = 50;
/** Part of its first slots that a shard always keeps, so that its clients show whether it serves. */
const KEPT_SHARE = 0.25;

const rangesOf = (text: string): readonly SlotRange[] => must(parseSlotRanges(text));
const isAtRest = ({ move, giving, taking, open, owned }: OwnershipRecord): boolean =>
  move === undefined && giving === undefined && taking === undefined && open === owned;

export class ChaosShards implements Pick<Cluster, 'members' | 'serving' | 'names' | 'nameOf' | 'end'> {
  readonly groups: readonly ChaosNodes[];
  readonly members: readonly Member[];
  /** Has all members, so that clients number them alike. Witnesses are of no shard, and get no client. */
  readonly serving: readonly Member[];
  readonly names: readonly string[];

  private constructor(groups: readonly ChaosNodes[]) {
    this.groups = groups;
    this.members = groups.flatMap((group, shard) =>
      group.members.map((member, node) => ({ ...member, shard: group.hasData(node) ? shard : -1 })),
    );
    this.serving = this.members;
    this.names = groups.map((_, shard) => shardName(shard));
  }

  /** Resolves when all nodes serve. With a `linkHost` the shards reach each other through proxies at that address. */
  static async start(all: ClusterPlan, shards: number, linkHost: string | undefined): Promise<ChaosShards> {
    const groups: ChaosNodes[] = [];
    try {
      for (let shard = 0; shard < shards; shard++) {
        const plan = shardPlan(all, { shard, shards, dealtTo: shards }, all.port, linkHost ?? HOST);
        groups.push(await ChaosNodes.start(plan, linkHost));
      }
    } catch (thrown) {
      await new ChaosShards(groups).end();
      throw thrown;
    }
    return new ChaosShards(groups);
  }

  nameOf(node: number): string {
    const nodes = this.members.length / this.groups.length;
    const shard = Math.floor(node / nodes);
    return path.posix.join(shardName(shard), must(this.groups[shard]).nameOf(node % nodes));
  }

  async end(): Promise<void> {
    await Promise.all(this.groups.map((group) => group.end()));
  }

  async #slotsOf(shard: number): Promise<OwnershipRecord> {
    return JSON.parse(await must(this.groups[shard]).askLeader('HOLDFAST', 'SLOTS')) as OwnershipRecord;
  }

  /** Orders one move after another until `isOver`. `ended` gets each move's slots, and why it failed, if it did. */
  async keepMoving(random: Prng, isOver: () => boolean, ended: (move: string, fault?: string) => void): Promise<void> {
    while (!isOver()) {
      const [from = 0, to = 0] = random.shuffle(this.groups.map((_, shard) => shard));
      let move = `${shardName(from)} to ${shardName(to)}`;
      try {
        const owned = rangesOf((await this.#slotsOf(from)).owned);
        const spare = slotCount(owned) - Math.ceil((KEPT_SHARE * SLOTS) / this.groups.length);
        if (spare > 0) {
          const [first, last] = random.pick(owned);
          const count = random.between(1, Math.min(spare, last - first + 1));
          const slots = slotRangesText([random.chance(0.5) ? [first, first + count - 1] : [last - count + 1, last]]);
          move = `${slots} from ${move}`;
          await must(this.groups[from]).askLeader('HOLDFAST', 'MOVESLOTS', shardName(to), slots);
          const { fault } = await this.#untilMoved(from, isOver);
          if (!isOver()) ended(move, fault);
        }
      } catch (thrown) {
        // The run causes such faults. An order that is in the log is carried out all the same.
        ended(move, errorText(thrown));
        await pause(10 * POLL_MS);
      }
      await pause(POLL_MS);
    }
  }

  async #untilMoved(shard: number, isOver: () => boolean): Promise<Pick<OwnershipRecord, 'fault'>> {
    for (; !isOver(); await pause(POLL_MS)) {
      const slots = await this.#slotsOf(shard).catch(() => undefined);
      if (slots !== undefined && slots.move === undefined && slots.giving === undefined) return slots;
    }
    return {};
  }

  /** Waits until all moves have ended, and each slot is open in exactly one shard. Throws NotDone otherwise. */
  async settle(): Promise<void> {
    await until(this.groups[0]!, 'the moves of slots to end', async () => {
      const all = await Promise.all(this.groups.map((_, shard) => this.#slotsOf(shard)));
      const problems = slotProblems(all.flatMap(({ open }) => rangesOf(open)));
      if (problems.length > 0) throw new Error(problems.join('; '));
      return all.every(isAtRest);
    });
  }
}
