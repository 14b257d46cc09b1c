// Bloom filters against what Redis 8 answered and wrote (recorded.ts).
import fs from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import { DatasetDigest } from '../../../src/commands/server/debug-digest.ts';
import { expectSame } from '../../commands/beside-redis.ts';
import { Harness } from '../../commands/harness.ts';
import { OneNode } from '../../commands/one-node.ts';
import { contents, load } from '../../snapshots/files.ts';
import { comparable } from './random-commands.ts';
import { DUMP_FILE, FILLING, FILTER_KEYS, MIXED_DUMP_FILE, readRecorded, type Session } from './recorded.ts';

const { sessions, aboutDump, payloads } = readRecorded();

async function expectReplies({ protocol, commands, replies }: Session, before: Session['commands']): Promise<void> {
  const node = await OneNode.start('--enable-debug-command', 'yes');
  onTestFinished(() => node.stop());
  const client = node.connect();
  await client.wire([['HELLO', protocol], ...before]);
  const ours = await client.wire(commands);
  commands.forEach((command, i) =>
    expectSame(comparable(ours[i]!, command), comparable(replies[i]!, command), protocol, commands, i),
  );
  const { keyspace } = node.server;
  expect({ ...keyspace.digest() }).toEqual({ ...keyspace.digestSlow() });
}

test.each(sessions)('session %# in RESP$protocol has the replies of Redis', (session) => expectReplies(session, []));

test('payloads of Redis restore its filters, and DEBUG DIGEST is that of Redis', () =>
  expectReplies(aboutDump, [
    ...FILTER_KEYS.map((key) => ['RESTORE', key, 0, payloads[key]!]),
    ...FILLING.filter(([name]) => !String(name).startsWith('BF.')),
  ]));

test.each([1, 7, Infinity])(
  'a dump of Redis, read in chunks of up to %d bytes, has what the commands make',
  (chunk) => {
    const made = new Harness();
    for (const command of FILLING) made.runList(command);
    const { keyspace } = load(fs.readFileSync(DUMP_FILE), { settings: made.settings }, chunk, new Prng(1));
    expect(contents(keyspace).sort()).toEqual(contents(made.keyspace).sort());
    expect({ ...keyspace.digest() }).toEqual({ ...made.keyspace.digest() });
    expect(aboutDump.replies[0]).toBe(`+${new DatasetDigest(keyspace).all()}\r\n`);
  },
);

test('other types of the module are refused or left out', () => {
  const file = fs.readFileSync(MIXED_DUMP_FILE);
  expect(() => load(file, {})).toThrow('key "cuckoo" of database 0 holds a value of a module');
  const { report } = load(file, { leavesOut: true }, 1);
  expect(report.keys).toBe(FILTER_KEYS.length + 1);
  expect(report.leftOut).toMatchObject([{ kind: 'values of the module MBbloomCF', keys: ['"cuckoo"'] }]);
  expect(new Harness().run('RESTORE', 'k', 0, payloads['cuckoo']!)).toEqual({
    error: 'ERR Bad data format: it holds a value of a module, which Holdfast does not have yet',
  });
});
