// Seeded bugs in a standby's replication, switchovers and fencing.
import type { SeededBug } from '../seeded-bugs.ts';

const CLUSTER_ROLE = 'src/features/standby/machine/cluster-role.ts';
const LINK = 'src/features/standby/server/link.ts';

/** Rules that a write to a region which is no primary violates. */
const WRONG_WRITE = ['frozen', 'standby state'];

const bug = (name: string, rules: readonly string[], file: string, from: string, to: string): SeededBug => ({
  name: `standby: ${name}`,
  edits: [{ file, from, to }],
  // Clusters of one node run more seeds in the time.
  options: { standby: true, nodes: 1 },
  rules,
});
const forced = (seeded: SeededBug): SeededBug => ({ ...seeded, options: { ...seeded.options, forces: true } });
const planned = (seeded: SeededBug): SeededBug => ({ ...seeded, options: { ...seeded.options, forces: false } });
const withJobs = (seeded: SeededBug): SeededBug => ({ ...seeded, options: { ...seeded.options, jobs: true } });
const quick = (seeded: SeededBug): SeededBug => ({ ...seeded, isQuick: true });

const withShards = (seeded: SeededBug): SeededBug =>
  planned({ ...seeded, options: { ...seeded.options, shards: true } });

export const STANDBY_BUGS: readonly SeededBug[] = [
  withShards({
    name: 'standby: slots move although there is a standby',
    // Both the machine and the leader that carries out a move refuse it.
    edits: [
      {
        file: 'src/features/shards/machine/pairing.ts',
        from: 'role.isPaired && !old',
        to: 'false && !old',
      },
      {
        file: 'src/features/shards/server/slots/slot-keeper.ts',
        from: '(giving ?? move) !== undefined && this.#server.engine.machine.role.isPaired',
        to: 'false',
      },
    ],
    options: { standby: true, nodes: 1 },
    rules: ['standby items', 'standby state', 'frozen', 'one writer'],
  }),
  withShards(
    bug(
      "a change that came from another shard does not reach the standby's users",
      ['standby items'],
      'src/features/standby/server/source.ts',
      'users.length > 0 ?',
      'false ?',
    ),
  ),
  withShards(
    bug(
      "a standby's shard opens its primary's slots without asking the others",
      ['one owner'],
      'src/features/shards/machine/state.ts',
      'const closed = slots.without(this.open);',
      'const closed = SlotSet.NONE;',
    ),
  ),
  quick(
    bug(
      'a standby takes over without asking its primary to yield',
      ['one primary'],
      LINK,
      'yield* this.#askToYield();',
      "yield* this.#succeed({ to: ownCluster(this.#server, '', false), place: position, askedMs: 0 });",
    ),
  ),
  bug(
    'a primary that has yielded goes on taking writes',
    WRONG_WRITE,
    CLUSTER_ROLE,
    "if (role.kind === 'primary') return cutOver &&",
    "if (role.kind === 'primary' || role.kind === 'yielded') return cutOver &&",
  ),
  bug(
    'only the gate judges writes',
    WRONG_WRITE,
    'src/engine/machine/read-only.ts',
    'return passes ? undefined : context.role.refusalOf(spec);',
    'return undefined;',
  ),
  {
    ...bug('a step counts in any state', ['standby state'], CLUSTER_ROLE, 'steps !== this.state.steps || ', ''),
    options: { standby: true, nodes: 3, faults: ['transfer', 'isolate-leader'], faultGapMs: 200, forces: false },
  },
  bug(
    'a backlog that has moved on gives what it has',
    ['standby state'],
    'src/features/standby/server/backlog.ts',
    'const first = countUpTo(blocks.length, (n) => blocks[n]!.from, from) - 1;',
    'const first = Math.max(0, countUpTo(blocks.length, (n) => blocks[n]!.from, from) - 1);',
  ),
  bug('a part of a copy is served', ['standby read'], CLUSTER_ROLE, 'this.isCopying && readsKeys(command)', 'false'),
  bug(
    'an old primary forgets where it has yielded',
    ['needless copy', 'liveness'],
    LINK,
    'isSamePlace(takeover.from, position)',
    'false',
  ),
  planned(
    bug("a standby's time is not raised", ['expiry'], LINK, 'this.#server.engine.logClock.observe(head.asOfMs);', ''),
  ),
  forced(
    bug('a part of a copy is promoted', ['survivor'], CLUSTER_ROLE, 'role.isPartial && !mayBeIncomplete', 'false'),
  ),
  forced(
    bug(
      'a replaced primary is told only once',
      ['fence'],
      'src/features/standby/server/standby-server.ts',
      'yield* withAnyNode(server, addresses, fencing.cluster,',
      "yield* this.#log(['LINK', 'FORGET', id]);\n    yield* withAnyNode(server, addresses, fencing.cluster,",
    ),
  ),
  forced(
    bug('a late fence stops a later primary', ['fence'], CLUSTER_ROLE, 'if (epoch <= own) return', 'if (false) return'),
  ),
  forced(
    bug(
      'a switchover is taken back with the epoch of the successor',
      ['fence'],
      CLUSTER_ROLE,
      "(role.kind === 'yielded' ? 2 : 1)",
      '1',
    ),
  ),
  quick(
    bug(
      'ids of ONCE do not travel with their writes',
      ['once'],
      'src/features/standby/server/id-pages.ts',
      'return added && addFrame(added);',
      'return undefined;',
    ),
  ),
  bug(
    'ids of ONCE are missing from a copy',
    ['once'],
    'src/features/standby/server/id-pages.ts',
    'return [...first, ...spans.map(addFrame)];',
    'return first;',
  ),
  withJobs(
    planned(
      bug(
        'a primary yields while a pop is kept',
        ['lost job'],
        'src/features/standby/machine/commands.ts',
        'context.keptPops?.drains(context.logTimeMs) === false',
        'false',
      ),
    ),
  ),
];
