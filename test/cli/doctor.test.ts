// What `holdfast doctor` makes of facts, and the command itself before the first start and behind it.
import fs from 'node:fs';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { Alert } from '../../src/base/alert.ts';
import { GiB, KiB, MiB } from '../../src/base/limits.ts';
import { findingsOf, type Facts, type Finding } from '../../src/cli/doctor-checks.ts';
import { directoryFacts, type NodeFile, ownershipOf } from '../../src/cli/doctor-machine.ts';
import type { MemberFacts, NodeAnswer } from '../../src/cli/doctor-network.ts';
import { doctor } from '../../src/cli/doctor.ts';
import { freePorts } from '../../src/cli/embedded/free-ports.ts';
import { init } from '../../src/cli/init.ts';
import type { DataDirIdentity } from '../../src/log/disk/identity-file.ts';
import { requestRescue } from '../../src/node/rescue.ts';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { defaultValues } from '../../src/server/config/directives.ts';
import { tempDir } from '../lib/temp-dir.ts';

const identity: DataDirIdentity = {
  clusterId: 'c1',
  nodeName: 'n1',
  nodeId: 1,
  incarnation: '0'.repeat(32),
  members: [],
  rejoining: null,
  bootstrap: {},
  settingAside: null,
};
const answer: NodeAnswer = {
  name: 'n1',
  clusterId: 'c1',
  hasData: true,
  release: '1.2.0',
  nodeVersion: 'v24.1.0',
  pid: 77,
  clientsMax: 10_000,
  usedBytes: GiB,
  maxMemoryBytes: 2 * GiB,
  ceilingBytes: 0,
  slowVectorFields: 0,
  alerts: [],
  aheadMs: 3,
  aheadErrorMs: 1,
  members: [],
  shards: { name: '', known: 1, silent: '', crossSlot: [], databases: [] },
};
const alerted = (severity: Alert['severity'], name = 'verification-failed'): NodeAnswer => ({
  ...answer,
  alerts: [{ name, severity, member: '', text: 'It failed', advice: 'Repeat it' }],
});
const member: MemberFacts = {
  name: 'n2',
  peerAddress: 'b:16379',
  clientAddress: 'b:6379',
  failure: undefined,
  answer: { ...answer, name: 'n2' },
};
const silent: MemberFacts = {
  ...member,
  name: 'n3',
  failure: { kind: 'lost', text: 'ECONNREFUSED' },
  answer: 'no connection',
};

/** A node that runs, with nothing to say about it. */
const well: Facts = {
  values: { ...defaultValues(), maxmemory: 2 * GiB, 'log-disk-bytes-max': 10 * GiB, 'object-store': '/mnt/objects' },
  file: '/etc/holdfast.conf',
  passedOver: [],
  release: '1.2.0',
  nowMs: Date.parse('2026-06-01T00:00:00Z'),
  directory: {
    dir: '/data',
    place: '/data',
    isWritable: true,
    identity,
    hasLog: true,
    hasRestore: false,
    user: 1000,
    foreign: [],
    otherUser: undefined,
    setAside: [],
    removed: [],
    logBytes: GiB,
    fileSystem: 0xef53,
    freeBytes: 50 * GiB,
    totalBytes: 100 * GiB,
    holder: 77,
  },
  redisFiles: [],
  openToOthers: [],
  keys: { ids: ['k1', 'k2'], fileIds: ['k0'], currentId: 'k2', error: undefined },
  syncs: [0.4, 0.5, 2],
  system: {
    nodeVersion: '24.1.0',
    openFiles: 65_536,
    memoryBytes: 8 * GiB,
    groupBytes: 0,
    cpus: 4,
    hugePages: 'madvise',
    overcommit: 0,
    swappedBytes: 0,
    isClockSynchronised: true,
  },
  running: answer,
  members: [member],
  ports: [],
  configuredStore: { url: '/mnt/objects', keyFile: '', isOwn: false },
  store: { location: '/mnt/objects', isOwn: false, isMissing: false, error: undefined, newestSnapshotBytes: undefined },
  tls: { expiresMs: Date.parse('2027-06-01T00:00:00Z') },
  tokenKeys: [],
};

const remarks = (facts: Facts): Finding[] => findingsOf(facts).filter(({ level }) => level !== 'ok');
const { values, directory, system } = well;
const stopped: Facts = { ...well, running: 'no connection', directory: { ...directory, holder: undefined } };
const ownStore = {
  configuredStore: { url: '/data/objects', keyFile: '', isOwn: true },
  store: { ...well.store!, isOwn: true, newestSnapshotBytes: 2 * GiB },
};

test('a node that has all it needs gets one ok for each check', () => {
  const findings = findingsOf(well);
  expect(remarks(well)).toEqual([]);
  expect(new Set(findings.map(({ check }) => check)).size).toBe(findings.length);
});

test("Redis's files are a problem only where they stop a founding", () => {
  const verdict = (changes: Partial<Facts>): string[] =>
    findingsOf({ ...stopped, members: [silent], redisFiles: ['/data/dump.rdb'], ...changes })
      .filter(({ check }) => check === 'files of Redis')
      .map(({ level, text }) => `${level}: ${text}`);
  const empty = { ...stopped.directory, identity: undefined, hasLog: false };
  expect(verdict({ directory: empty })).toEqual([
    expect.stringMatching(
      /^problem: .*\/data\/dump\.rdb.*move these files away or set another dir, start Holdfast, and load/,
    ),
  ]);
  for (const changes of [
    {},
    { directory: empty, members: [member] },
    { directory: { ...empty, hasRestore: true } },
    { directory: empty, values: { ...values, 'restore-if-empty': true } },
  ])
    expect(verdict(changes)).toEqual([expect.stringMatching(/^note: .*\/data\/dump\.rdb/)]);
});

const tierAnswer = {
  memoryBytes: GiB,
  residentBytes: GiB,
  coldBytes: 9 * GiB,
  liveBytes: 9 * GiB,
  capacityBytes: 50 * GiB,
  isFull: false,
};
const tiered = (tier: Partial<typeof tierAnswer> = {}): Facts => ({
  ...well,
  values: { ...values, maxmemory: 0, 'tier-dir': '/ssd', 'tier-memory': GiB },
  tierDirectory: { ...directory, dir: '/ssd', place: '/ssd' },
  running: {
    ...answer,
    usedBytes: 10 * GiB,
    maxMemoryBytes: 0,
    ceilingBytes: 41 * GiB,
    tier: { ...tierAnswer, ...tier },
  },
});

test('a node with a tier may have more data than memory', () => {
  expect(remarks(tiered())).toEqual([]);
  expect(findingsOf(tiered()).find(({ check }) => check === 'tier')?.text).toMatch(/9.* GiB of the data are cold/);
});

const CASES: ReadonlyArray<readonly [string, Facts, Finding['level'], string, RegExp]> = [
  [
    'a tier in memory',
    { ...tiered(), tierDirectory: { ...directory, fileSystem: 0x0102_1994 } },
    'problem',
    'tier',
    /is on tmpfs, which is memory too; set tier-dir/,
  ],
  ['a full tier', tiered({ isFull: true }), 'problem', 'tier', /takes no more values; free some space/],
  ['a tier that is nearly full', tiered({ liveBytes: 38 * GiB }), 'note', 'tier', /OOM at 80 %; give/],
  ['keys that leave no value hot', tiered({ residentBytes: 2 * GiB }), 'note', 'tier', /cannot go cold.*; raise/],
  [
    'more tier-memory than the machine has',
    { ...tiered(), values: { ...tiered().values, 'tier-memory': 8 * GiB } },
    'problem',
    'memory',
    /too little for tier-memory.*; lower it/,
  ],
  [
    'a short secret',
    { ...well, values: { ...values, 'peer-port': 1, 'peer-bind': ['10.0.0.1'], 'cluster-secret': 'abc' } },
    'note',
    'configuration',
    /can be guessed.*; set the same/,
  ],
  [
    'a node of another release',
    { ...well, running: { ...answer, release: '1.1.0' } },
    'note',
    'versions',
    /runs release 1\.1\.0.*restart the node/,
  ],
  [
    'a file system that tells no size',
    { ...well, directory: { ...well.directory, freeBytes: Infinity, totalBytes: 0 } },
    'note',
    'disk space',
    /does not tell its size/,
  ],
  [
    'a directory of nobody',
    { ...stopped, directory: { ...stopped.directory, identity: undefined, hasLog: false } },
    'note',
    'data directory',
    /holdfast start, which takes an empty directory, or holdfast init/,
  ],
  [
    'a log without its identity',
    { ...stopped, directory: { ...stopped.directory, identity: undefined } },
    'problem',
    'data directory',
    /without identity\.json/,
  ],
  [
    'a damaged identity',
    { ...stopped, directory: { ...stopped.directory, identity: 'it is damaged; restore it' } },
    'problem',
    'data directory',
    /^it is damaged; restore it$/,
  ],
  [
    'a directory of another node',
    { ...well, values: { ...values, 'node-id': 'n9' } },
    'problem',
    'data directory',
    /belongs to node n1, not n9/,
  ],
  [
    'a directory of another cluster',
    { ...well, values: { ...values, 'cluster-id': 'c9' } },
    'problem',
    'data directory',
    /belongs to cluster c1, not c9/,
  ],
  [
    'a directory that cannot be written',
    { ...well, directory: { ...directory, isWritable: false } },
    'problem',
    'data directory',
    /not readable and writable for this user/,
  ],
  [
    'files that root has made',
    { ...well, directory: { ...directory, foreign: ['log'] } },
    'problem',
    'data directory',
    /^log in \/data.*chown -R 1000 \/data/,
  ],
  [
    'a log that was set aside',
    { ...well, directory: { ...directory, setAside: ['damaged-1'] } },
    'note',
    'data directory',
    /damaged-1; check the disk/,
  ],
  [
    'the files of a replaced member',
    { ...well, directory: { ...directory, removed: ['removed-1'] } },
    'note',
    'data directory',
    /removed-1; they take disk space from the log/,
  ],
  [
    'a log whose key is missing',
    {
      ...stopped,
      keys: { ids: [], fileIds: [], currentId: 'k2', error: 'it is encrypted with key "k1"; add the line' },
    },
    'problem',
    'encryption',
    /key "k1"; add the line/,
  ],
  [
    'a key that the node has not read yet',
    { ...well, keys: { ids: ['k1'], fileIds: ['k0'], currentId: 'k2', error: undefined } },
    'note',
    'encryption',
    /needs keys k1, k0, and the node still writes its log with k1; restart it to write the log with k2$/,
  ],
  [
    'a log that is encrypted in part',
    { ...well, keys: { fileIds: [], ids: [undefined, 'k1', 'k2'], currentId: 'k2', error: undefined } },
    'note',
    'encryption',
    /needs keys k1, k2, and an older part of the log is .*unencrypted; that part is removed when/,
  ],
  [
    'tmpfs',
    { ...well, directory: { ...directory, fileSystem: 0x0102_1994 } },
    'problem',
    'file system',
    /tmpfs.*; set dir/,
  ],
  [
    'a container without a volume',
    { ...well, directory: { ...directory, fileSystem: 0x794c_7630 } },
    'note',
    'file system',
    /mount a volume/,
  ],
  [
    'no room for the log',
    { ...well, directory: { ...directory, freeBytes: GiB } },
    'problem',
    'disk space',
    /1\.00 GiB are free.*free some space/,
  ],
  [
    'no room for a log that grows with the data',
    {
      ...well,
      growsLog: true,
      running: { ...answer, usedBytes: 2 * GiB },
      directory: { ...directory, freeBytes: 4 * GiB },
    },
    'problem',
    'disk space',
    /4\.00 GiB are free.*may grow to 6\.\d\d GiB/,
  ],
  [
    'a log limit beyond the disk',
    { ...well, directory: { ...directory, freeBytes: 5 * GiB } },
    'note',
    'disk space',
    /log-disk-bytes-max \(10\.00 GiB\).*less than 6\.00 GiB/,
  ],
  [
    'a slow disk',
    { ...well, syncs: [12, 15, 30] },
    'note',
    'disk speed',
    /takes 15 ms, the worst of 3 took 30 ms.*at most 67 writes per second/,
  ],
  ['a disk that stalls', { ...well, syncs: [1, 1, 600] }, 'problem', 'disk speed', /loses its leadership/],
  [
    'a member whose clock is ahead',
    { ...well, members: [{ ...member, answer: { ...answer, aheadMs: 2500 } }] },
    'problem',
    'clock',
    /n2 is 2\.5 s ahead of/,
  ],
  [
    'a clock that nobody keeps',
    { ...well, system: { ...system, isClockSynchronised: false } },
    'note',
    'clock',
    /run chrony/,
  ],
  [
    'fewer clients than were asked for',
    { ...well, running: { ...answer, clientsMax: 896 } },
    'note',
    'open files',
    /accepts 896 clients.*10128: LimitNOFILE/,
  ],
  [
    'too few files for the node to come',
    { ...stopped, system: { ...system, openFiles: 1024 } },
    'note',
    'open files',
    /accepts 896 clients/,
  ],
  [
    'more maxmemory than memory',
    { ...stopped, values: { ...values, maxmemory: 9 * GiB } },
    'problem',
    'memory',
    /its snapshotter need 9\.16 GiB; set maxmemory to at most 6919mb or add memory/,
  ],
  [
    'a second copy that does not fit',
    { ...stopped, values: { ...values, maxmemory: 5 * GiB, 'snapshot-source': 'replay' } },
    'problem',
    'memory',
    /need 10\.16 GiB; set maxmemory to at most 3459mb, set snapshot-source auto, or add memory/,
  ],
  [
    "the cluster's maxmemory, not the file's",
    { ...well, running: { ...answer, maxMemoryBytes: 9 * GiB } },
    'problem',
    'memory',
    /up to maxmemory \(9\.00 GiB\)/,
  ],
  ['no maxmemory', { ...well, running: { ...answer, maxMemoryBytes: 0 } }, 'note', 'memory', /maxmemory is not set/],
  [
    'a maxmemory that fits only at rest',
    { ...stopped, values: { ...values, maxmemory: 7500 * MiB } },
    'note',
    'memory',
    /need 8\.64 GiB under load; set maxmemory to at most 6919mb/,
  ],
  [
    'a memory-limit below maxmemory',
    { ...stopped, values: { ...values, 'memory-limit': GiB } },
    'problem',
    'memory',
    /^1\.00 GiB are available/,
  ],
  [
    'hardly any memory',
    { ...well, system: { ...system, memoryBytes: 100 * MiB } },
    'problem',
    'memory',
    /without any data/,
  ],
  ['strict overcommit', { ...well, system: { ...system, overcommit: 2 } }, 'note', 'kernel', /set it to 0/],
  ['no huge pages', { ...well, system: { ...system, hugePages: 'never' } }, 'note', 'kernel', /write madvise/],
  [
    'a node that is swapped out',
    { ...well, system: { ...system, swappedBytes: 300 * KiB } },
    'note',
    'kernel',
    /300\.0 KiB of the node/,
  ],
  ['half a CPU', { ...well, system: { ...system, cpus: 0.5 } }, 'note', 'CPU', /^0\.5 for this node/],
  [
    'a port that is taken',
    { ...stopped, ports: [{ directive: 'port', address: '*:6379', error: 'EADDRINUSE' }] },
    'problem',
    'ports',
    /^port: \*:6379 is in use/,
  ],
  [
    'an address of another machine',
    { ...stopped, ports: [{ directive: 'port', address: '10.9.9.9:6379', error: 'EADDRNOTAVAIL' }] },
    'problem',
    'ports',
    /EADDRNOTAVAIL/,
  ],
  [
    'a node that tells nothing',
    { ...well, running: 'WRONGPASS', ports: [{ directive: 'port', address: '*:6379', error: 'EADDRINUSE' }] },
    'problem',
    'ports',
    /^process 77 .*WRONGPASS; /,
  ],
  ['a member that is away', { ...well, members: [member, silent] }, 'problem', 'members', /^n3 does not answer/],
  ['members that were not started yet', { ...stopped, members: [silent] }, 'note', 'members', /^n3 does not answer/],
  [
    'a new cluster of which one other member runs',
    { ...stopped, directory: { ...directory, holder: undefined, logBytes: 0 }, members: [member, silent] },
    'note',
    'members',
    /^n3 does not answer/,
  ],
  [
    'a member that is away, of a cluster that this node joins',
    {
      ...stopped,
      directory: { ...directory, holder: undefined, logBytes: 0, identity: { ...identity, joined: true } },
      members: [member, silent],
    },
    'problem',
    'members',
    /^n3 does not answer/,
  ],
  [
    'another secret',
    {
      ...well,
      members: [{ ...member, failure: { kind: 'refused', fault: 'secret', text: 'cluster-secret differs' } }],
    },
    'problem',
    'members',
    /^cluster-secret differs$/,
  ],
  [
    'a member of another release',
    { ...well, members: [{ ...member, answer: { ...answer, release: '1.1.0' } }] },
    'note',
    'members',
    /n2 runs release 1\.1\.0/,
  ],
  ['no object store', { ...well, configuredStore: undefined, store: undefined }, 'note', 'object store', /^none: /],
  [
    'an object store that refuses',
    { ...well, store: { ...well.store!, error: 'access denied; look at the policy' } },
    'problem',
    'object store',
    /^access denied/,
  ],
  [
    'data at the memory ceiling',
    { ...well, running: { ...answer, maxMemoryBytes: 0, ceilingBytes: answer.usedBytes + MiB } },
    'problem',
    'memory',
    /are at the memory ceiling of 1.00 GiB, where writes get OOM/,
  ],
  ['a critical alert', { ...well, running: alerted('critical') }, 'problem', 'alerts', /^It failed\. Repeat it\.$/],
  ['a failed snapshot', { ...well, running: alerted('critical', 'snapshot-failed') }, 'problem', 'snapshots', /^It/],
  ['a warning', { ...well, running: alerted('warning') }, 'note', 'alerts', /^It failed/],
  [
    "a witness, which shows another member's alerts",
    { ...well, running: { ...answer, alerts: undefined }, members: [{ ...member, answer: alerted('critical') }] },
    'problem',
    'alerts',
    /^It failed/,
  ],
  [
    'an alert before the start',
    { ...stopped, members: [{ ...member, answer: alerted('critical') }] },
    'note',
    'alerts',
    /^It failed/,
  ],
  [
    'many vectors',
    { ...well, running: { ...answer, slowVectorFields: 1 } },
    'note',
    'vectors',
    /search-approximate yes/,
  ],
  ['snapshots beside the data', { ...well, ...ownStore }, 'note', 'object store', /not a backup/],
  ['tokens for any service', { ...well, tokenKeys: [{}] }, 'note', 'tokens', /set token-audience$/],
  [
    'no keys of tokens',
    { ...well, tokenKeys: { directive: 'token-key-file', problem: 'it is gone' } },
    'problem',
    'tokens',
    /^token-key-file: it is gone$/,
  ],
  [
    'a certificate that ends soon',
    { ...well, tls: { expiresMs: well.nowMs + 86_400_000 } },
    'note',
    'certificate',
    /expires in 1 day; replace/,
  ],
  [
    'a certificate that has ended',
    { ...well, tls: { directive: 'tls-cert-file', problem: 'it expired' } },
    'problem',
    'certificate',
    /^tls-cert-file: it expired$/,
  ],
];

test.each(CASES)('%s', (_, facts, level, check, text) => {
  expect(remarks(facts)).toEqual([{ check, level, text: expect.stringMatching(text) as string }]);
});

test('a memory ceiling stands in for maxmemory', () => {
  const limited = { ...stopped, values: { ...values, maxmemory: 0 }, system: { ...system, groupBytes: 8 * GiB } };
  const running = { ...well, running: { ...answer, maxMemoryBytes: 0, ceilingBytes: 6919 * MiB } };
  for (const facts of [limited, running])
    expect(findingsOf(facts).find(({ check }) => check === 'memory')).toMatchObject({
      level: 'ok',
      text: expect.stringContaining('memory ceiling of 6.76 GiB') as string,
    });
});

test('a maxmemory above the ceiling is a problem, since nothing would be evicted', () => {
  const facts = {
    ...stopped,
    values: { ...values, maxmemory: 7300 * MiB },
    system: { ...system, groupBytes: 8 * GiB },
  };
  expect(findingsOf(facts).find(({ check }) => check === 'memory')).toMatchObject({
    level: 'problem',
    text: expect.stringContaining('is above the memory ceiling of 6.76 GiB') as string,
  });
});

test.each([2 * GiB, 9 * GiB])('the advice for a maxmemory of %d stays within the lowest ceiling', (maxMemoryBytes) => {
  const facts = { ...well, running: { ...answer, maxMemoryBytes, ceilingBytes: 1552.5 * MiB } };
  expect(findingsOf(facts).find(({ check }) => check === 'memory')?.text).toContain(
    'set maxmemory to at most 1552mb or add memory, first to the member with the lowest ceiling',
  );
});

const file = (uid: number, mode: number, isUsable: boolean): NodeFile => ({ name: 'log', uid, mode, isUsable });

test.each([
  ['a volume with an fsGroup', 1000, 0, [file(1000, 0o700, true)], { user: 1000, foreign: [], otherUser: undefined }],
  ['such a volume, still empty', 1000, 0, [], { user: 1000, foreign: [], otherUser: undefined }],
  ['such a volume, seen by root', 0, 0, [file(1000, 0o700, true)], { user: 1000, foreign: [], otherUser: 1000 }],
  ['files of an earlier user', 1000, 0, [file(999, 0o770, true)], { user: 1000, foreign: [], otherUser: undefined }],
  ['files that root has made', 1000, 1000, [file(0, 0o700, false)], { user: 1000, foreign: ['log'] }],
  ['such files, seen by root', 0, 1000, [file(0, 0o700, true)], { user: 1000, foreign: ['log'] }],
  ['such files on a volume', 1000, 0, [file(0, 0o700, false)], { user: 1000, foreign: ['log'] }],
  ["another user's node", 7, 1000, [file(1000, 0o700, false)], { user: 1000, foreign: [], otherUser: 1000 }],
  ['a node that root runs', 0, 0, [file(0, 0o700, true)], { user: 0, foreign: [], otherUser: undefined }],
])("the node's user, and the files that it cannot use: %s", (_what, own, directoryOwner, files, expected) => {
  expect(ownershipOf(own, directoryOwner, files)).toMatchObject(expected);
});

test.runIf(process.getuid?.() === 0)(
  'on a real volume with an fsGroup, doctor and rescue go by the files (as root only)',
  () => {
    const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-doctor-'));
    onTestFinished(() => removeWhole(dir));
    init(undefined, ['--dir', dir], false);
    for (const name of fs.readdirSync(dir)) fs.chownSync(path.join(dir, name), 1000, 2000);
    fs.mkdirSync(path.join(dir, 'lost+found'), 0o700);
    fs.chownSync(dir, 0, 2000);
    fs.chmodSync(dir, 0o2775);
    expect(directoryFacts(dir)).toMatchObject({ user: 1000, foreign: [] });
    const before = fs.readdirSync(dir);
    requestRescue(dir);
    const made = fs.readdirSync(dir).filter((name) => !before.includes(name));
    expect(made.map((name) => fs.statSync(path.join(dir, name)).uid)).toEqual([1000]);
  },
);

test('a snapshot beside the data leaves room for the log', () => {
  const store = { ...ownStore.store, newestSnapshotBytes: 5 * GiB };
  const [space] = remarks({ ...well, ...ownStore, store, directory: { ...directory, freeBytes: 5 * GiB } });
  expect(space).toEqual({
    check: 'disk space',
    level: 'problem',
    text: expect.stringContaining('the next snapshot, about 5.00 GiB, does not fit; ') as string,
  });
});

test('the log of a cluster with a witness does not grow with the data', () => {
  const facts: Facts = {
    ...well,
    growsLog: true,
    running: { ...answer, usedBytes: 2 * GiB },
    directory: { ...directory, freeBytes: 4 * GiB },
    members: [{ ...member, answer: { ...answer, name: 'n2', hasData: false } }],
  };
  expect(findingsOf(facts).find(({ check }) => check === 'disk space')?.level).toBe('note');
});

test('a member that takes no observers has proved itself all the same', () => {
  expect(
    remarks({
      ...well,
      members: [{ ...member, failure: { kind: 'lost', fault: 'refused-by-peer', text: 'n2 takes no observers' } }],
    }),
  ).toEqual([]);
});

interface Report {
  readonly problems: number;
  readonly findings: readonly Finding[];
}

async function run(file: string | undefined, ...args: readonly string[]): Promise<{ code: number; output: string }> {
  const written: string[] = [];
  const spies = [process.stdout, process.stderr].map((stream) =>
    vi.spyOn(stream, 'write').mockImplementation((chunk) => written.push(String(chunk)) > 0),
  );
  try {
    const code = await doctor([...(file === undefined ? [] : [file]), '--json', ...args]);
    return { code, output: written.join('') };
  } finally {
    for (const spy of spies) spy.mockRestore();
  }
}

test('the command looks at this machine, and leaves all as it was', async () => {
  const above = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-doctor-'));
  onTestFinished(() => removeWhole(above));
  const dir = path.join(above, 'data');
  const port = await freePorts(1);
  const args = ['--dir', dir, '--port', String(port), '--bind', '127.0.0.1', '--object-store', above];
  const finding = async (check: string): Promise<Finding | undefined> =>
    (JSON.parse((await run(undefined, ...args)).output) as Report).findings.find((one) => one.check === check);

  expect(await finding('data directory')).toMatchObject({
    level: 'note',
    text: expect.stringContaining('holdfast init') as string,
  });
  expect(fs.readdirSync(above)).toEqual([]);
  init(undefined, args, false);
  const before = fs.readdirSync(dir);
  expect(await finding('data directory')).toMatchObject({ level: 'ok' });
  expect(await finding('object store')).toMatchObject({ level: 'ok' });
  expect(await finding('disk speed')).toMatchObject({
    text: expect.stringContaining('a synced write takes') as string,
  });
  expect(fs.readdirSync(dir)).toEqual(before);
  expect(fs.readdirSync(above)).toEqual(['data']);

  // Somebody else there, who hangs up.
  const other = net.createServer((socket) => socket.destroy());
  await new Promise<void>((resolve) => other.listen(port, '127.0.0.1', resolve));
  onTestFinished(() => void other.close());
  expect(await finding('ports')).toMatchObject({
    level: 'problem',
    text: expect.stringContaining(`127.0.0.1:${port} is in use by another program`) as string,
  });
  expect((await run(undefined, ...args)).code).toBe(1);
});

test('the command reports the directories and log files that are open to others, and leaves them so', async () => {
  const above = tempDir();
  const [dir, store, log] = ['data', 'store', 'node.log'].map((name) => path.join(above, name)) as [
    string,
    string,
    string,
  ];
  for (const folder of [dir, store]) fs.mkdirSync(folder);
  fs.writeFileSync(log, '');
  const args = [
    '--dir',
    dir,
    '--port',
    String(await freePorts(1)),
    '--object-store',
    `file://${store}`,
    '--logfile',
    log,
  ];
  const reported = async (mode: number): Promise<string[]> => {
    for (const one of [dir, store, log]) fs.chmodSync(one, mode);
    const { findings } = JSON.parse((await run(undefined, ...args)).output) as Report;
    return findings.filter(({ check }) => check === 'access').map(({ text }) => text.split('; ')[1]!);
  };
  expect(await reported(0o750)).toEqual([]);
  expect(await reported(0o755)).toEqual([dir, log, store].map((one) => `run chmod o= ${one}`));
  init(undefined, args, false);
  expect(fs.statSync(dir).mode & 0o777).toBe(0o755);
});

test("a mistake in the file is a problem in serve's words, one on the command line is wrong usage", async () => {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-doctor-'));
  onTestFinished(() => removeWhole(dir));
  const file = path.join(dir, 'node.conf');
  fs.writeFileSync(file, 'prot 7000\n');
  const { code, output } = await run(file);
  expect(code).toBe(1);
  expect((JSON.parse(output) as Report).findings).toEqual([
    {
      check: 'configuration',
      level: 'problem',
      text: expect.stringContaining(`${file}:1: prot: unknown directive; did you mean port?`) as string,
    },
  ]);
  const usage = await run(undefined, '--port', 'seven');
  expect(usage.code).toBe(2);
  expect(usage.output).toMatch(/^holdfast: .*error[\s\S]*command line: port: /);
  expect(await run(undefined, '--jsno')).toEqual({
    code: 2,
    output: 'holdfast: command line: unknown option --jsno; did you mean --json?\n',
  });
});
