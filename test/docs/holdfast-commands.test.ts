// Generates docs/holdfast-commands.md from the declarations of HOLDFAST's subcommands, and fails if the page is stale.
import fs from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { must } from '../../src/base/assert.ts';
import type { CommandDeclaration } from '../../src/commands/declaration.ts';
import { DEFINITION } from '../../src/features/all.ts';
import { read, root } from './markdown.ts';

const FILE = 'docs/holdfast-commands.md';
const WORDS_MAX = 900;

interface Section {
  readonly title: string;
  readonly names: readonly string[];
  /** Text below the table: arguments that the syntax does not explain, and the pages that teach the subcommands. */
  readonly notes: string;
}

/** Subcommands that people type. */
const SECTIONS: readonly Section[] = [
  {
    title: 'For applications',
    names: ['read', 'index', 'atomic', 'once', 'changes'],
    notes:
      '[Guarantees](guarantees.md#reads) explains the read levels. [Transactions](transactions.md), ' +
      '[writes that count once](once.md) and the ' +
      '[change stream](changes.md) have pages of their own.',
  },
  {
    title: 'State of the cluster',
    names: ['status', 'alerts', 'members', 'snapshots', 'help'],
    notes: '[Monitoring](monitoring.md) shows the same in the console and as metrics.',
  },
  {
    title: 'Members and recovery',
    names: ['transfer', 'resize', 'addnode', 'movenode', 'removenode', 'refuse', 'finishupgrade', 'divergence'],
    notes:
      'Send these subcommands to the leader, except `TRANSFER`, which any node takes, and `DIVERGENCE`: send that to ' +
      'the member ' +
      '[whose data differ](divergence.md). A `node` is the name of a member. An `address` is `host:peer-port`, or ' +
      '`host:peer-port/client-port`.\n\n' +
      '`REMOVENODE` needs `FORCE` in two cases: if the removal would lower the fault tolerance while a new member is ' +
      'still catching up, and if it would leave only one member with data.\n\n' +
      'With the directive `machine-version-hold`, you can go back to the earlier release after an ' +
      '[upgrade](operations.md#upgrade). `FINISHUPGRADE` ends that, and turns on the new commands.\n\n' +
      'See [operations](operations.md) and [members by hand](manual-members.md). Read about ' +
      '[poison records](troubleshooting.md#poison-records) before you use `REFUSE`.',
  },
  {
    title: 'Standby',
    names: ['following', 'follow', 'promote', 'link'],
    notes:
      '`INCOMPLETE` goes only with `FORCE` or `DETACH`. ' +
      '`holdfast standby` and `holdfast promote` send these for you; see [standby](standby.md). Operators need only ' +
      'one form of `LINK`: `HOLDFAST LINK FORGET cluster-id` forgets a standby or a replaced primary that is gone ' +
      'for good.',
  },
  {
    title: 'Migration',
    names: ['writable'],
    notes: 'See [after the cut-over](migration.md#after-the-cut-over).',
  },
  {
    title: 'Shards',
    names: ['shards', 'slots', 'moveslots', 'takeslots', 'replaceshard', 'removeshard'],
    notes:
      "A shard's report lists its members, slots, number of keys and memory. Send `REPLACESHARD` to a " +
      '[restored copy](shards.md#restore-one-shard) of a shard: the copy then replaces the running shard of the same ' +
      'name.\n\n' +
      '`slots` is a list of ranges, such as `0-99,200`. `holdfast shards` does most of this work for you; see ' +
      '[shards](shards.md) and [moving slots](slot-moves.md).',
  },
];

/** Subcommands that only Holdfast's own processes send. */
const INTERNAL: readonly string[] = [
  'cutover',
  'effect',
  'handover',
  'imported',
  'install',
  'part',
  'pause',
  'publish',
  'pull',
  'receive',
  'searchpart',
  'searchpurge',
  'searchrows',
  'shardask',
  'shardlogin',
  'shardmark',
  'shardtake',
  'snapshotter',
  'snapshotterlogin',
  'step',
];

const declared: readonly CommandDeclaration[] = DEFINITION.table.lookupName('holdfast')?.subcommands ?? [];

function rowOf(name: string): string {
  const { usage, summary } = must(DEFINITION.table.lookupName(`holdfast|${name}`), `${name} is not declared`);
  // Only COMMAND DOCS needs the types of the arguments.
  const syntax = `HOLDFAST ${name.toUpperCase()} ${usage.replace(/:[a-z]+/g, '')}`.trimEnd();
  return `| \`${syntax.replaceAll('|', '\\|')}\` | ${summary}. |`;
}

function sectionText({ title, names, notes }: Section): string {
  return [`## ${title}`, '', '| Syntax | What it does |', '|---|---|', ...names.map(rowOf), '', notes].join('\n');
}

function pageText(): string {
  const paragraphs = [
    '# HOLDFAST subcommands',
    '<!-- Generated from the declarations of the subcommands. Do not edit: development.md says how to write it anew. -->',
    'Holdfast adds the command `HOLDFAST` to those of Redis. Send it with `redis-cli` or any client library. ' +
      'In the syntax, brackets enclose what is optional, a bar separates choices, and three dots mean one or more.',
    ...SECTIONS.map(sectionText),
    '## Internal subcommands',
    'Nodes, the snapshotter and the command line send these. You may see them in statistics and in the ACL log, but ' +
      `should not send them yourself: ${INTERNAL.map((name) => `\`${name.toUpperCase()}\``).join(', ')}.`,
  ];
  return `${paragraphs.join('\n\n')}\n`;
}

test('each subcommand is in one section, or is internal', () => {
  const listed = [...SECTIONS.flatMap(({ names }) => names), ...INTERNAL];
  expect(listed.sort()).toEqual(declared.map(({ name }) => name).sort());
});

test(`${FILE} agrees with the declarations (UPDATE_EXAMPLE=1 writes it anew)`, () => {
  if (process.env['UPDATE_EXAMPLE'] === '1') fs.writeFileSync(path.join(root, FILE), pageText());
  expect(read(FILE)).toBe(pageText());
});

test('the page stays short', () => {
  expect(pageText().trim().split(/\s+/).length).toBeLessThanOrEqual(WORDS_MAX);
});
