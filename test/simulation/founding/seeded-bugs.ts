// Seeded bugs in the way that empty nodes found and enter clusters.
import type { SeededBug } from '../seeded-bugs.ts';

const LOSS = ['two clusters', 'lost write', 'two writers', 'log matching'];

const bug = (name: string, rules: readonly string[], file: string, from: string, to: string): SeededBug => ({
  name: `founding: ${name}`,
  edits: [{ file: `src/log/${file}`, from, to }],
  options: { founding: true, orders: false },
  rules,
});

export const FOUNDING_BUGS: readonly SeededBug[] = [
  {
    ...bug(
      'a cluster without an archive is overlooked',
      LOSS,
      'founding/descent.ts',
      '!isAbandoned(cluster, stored, empty)',
      'cluster.hasData',
    ),
    options: { founding: true, nodes: 3, faults: ['crash-all'] },
  },
  bug(
    'an interrupted founding counts as a cluster',
    ['liveness'],
    'founding/descent.ts',
    '!isAbandoned(cluster, stored, empty)',
    'true',
  ),
  bug(
    'the founders are asked only once',
    LOSS,
    'founding/starter.ts',
    "this.#agreed(yield* this.#askAll('found'))",
    'replies',
  ),
  {
    ...bug(
      'a founder that has lost its directory votes at once',
      [...LOSS, 'liveness', 'assertion'],
      'founding/starter.ts',
      ' && founder.incarnation === incarnation',
      '',
    ),
    isQuick: true,
  },
  bug(
    'an operator’s restore begins a cluster twice',
    LOSS,
    'founding/starter.ts',
    'cluster.id === clusterId && !isAbandoned',
    'false && !isAbandoned',
  ),
  bug(
    'a restore goes back to an older cluster of the line',
    ['old backup'],
    'founding/descent.ts',
    'if (!leftNoBackup(cluster))',
    'if (record?.founders === undefined)',
  ),
  bug(
    'a returned volume revives a founding beside its successor',
    LOSS,
    'founding/starter.ts',
    'yield* this.#demandNewest(founding, answers);',
    ';',
  ),
  {
    ...bug(
      'only the first founder looks for the files of Redis',
      ['beside Redis'],
      'founding/starter.ts',
      '({ redisFiles }) => redisFiles !== undefined',
      '({ redisFiles, name }) => redisFiles !== undefined && name === this.#options.self.name',
    ),
    options: { founding: true, redisFiles: true },
  },
  {
    ...bug(
      'a majority of the directories that init has made begins a cluster',
      LOSS,
      'consensus/first-meeting.ts',
      'this.#isOver = knowsFounders;',
      'this.#isOver = true;',
    ),
    options: { founding: true, init: true },
    isQuick: true,
  },
  bug(
    'a trial of restore-to-moment replaces an idle cluster',
    ['unentitled'],
    'founding/starter.ts',
    '!mayReplace(founders, clusterId)',
    'false',
  ),
  bug(
    'a trial of holdfast restore becomes the successor',
    ['unentitled'],
    'founding/starter.ts',
    'mayReplace(replies, backup.clusterId)',
    'true',
  ),
  bug(
    'a cluster without a name restores any backup',
    ['unentitled'],
    'founding/starter.ts',
    '!mayReplace(founders, last.id)',
    'false',
  ),
  ...[
    bug(
      'an order that stays set acts again',
      ['order twice'],
      'founding/starter.ts',
      'if (wasReplaced(clusterId, stored, empty)) return undefined;',
      '',
    ),
    bug(
      'an order acts although a founder lacks it',
      ['unordered'],
      'founding/starter.ts',
      'reply.order !== this.#order.order',
      'false',
    ),
    bug(
      'a directory that returns never learns of its successor',
      ['liveness'],
      'founding/own-directory.ts',
      'leads && replaces === clusterId',
      'false',
    ),
    bug(
      'a disowned cluster is continued',
      ['disowned', 'liveness'],
      'founding/descent.ts',
      'cluster.isDisowned !== true && ',
      '',
    ),
    bug('a disowned leader is entered', ['disowned'], 'founding/succession.ts', '!hasPredecessor || ', 'true || '),
    bug(
      'a disowned leader stops the cluster that it was to replace',
      ['disowned'],
      'founding/own-directory.ts',
      'backups === undefined || (yield* backups.isDisowned(id)) !== true',
      'true',
    ),
    bug(
      'a silent store passes for one that has disowned the successor',
      ['resumed'],
      'founding/succession.ts',
      "if (typeof answer === 'boolean' || isWitness(incarnation)) return answer === true;",
      'return answer !== false;',
    ),
    bug(
      'restore-if-empty restores a trial over whole data',
      ['disowned'],
      'founding/starter.ts',
      'if (keepers.length > 0) throw',
      'if (false) throw',
    ),
    bug(
      'a store that does not answer passes for one without a successor',
      ['overlooked'],
      'founding/own-directory.ts',
      'if (doubt === undefined) break;',
      'break;',
    ),
  ].map((one) => ({ ...one, options: { founding: true, orders: true } })),
  {
    ...bug(
      'a directory counts until its replacement is known to be committed',
      [...LOSS, 'assertion'],
      'consensus/incarnations.ts',
      ' && this.#pendingOf(node).every((other) => other === incarnation)',
      '',
    ),
    options: { founding: true, nodes: 3, faults: ['replace'], faultGapMs: 3000 },
    isQuick: true,
  },
];
