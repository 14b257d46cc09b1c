// RESTORE and FUNCTION RESTORE take the payloads of Redis 8.12 and Valkey 9.2, and pass on only what older readers take.
import { expect, onTestFinished, test, vi } from 'vitest';
import { latin1Of } from '../../src/base/latin1.ts';
import { type Arg, Audience } from '../../src/commands/effects/effects.ts';
import { commandFrame } from '../../src/resp/frame.ts';
import { startScript } from '../lib/child-script.ts';
import { COMPACT_HASH, datedValkeyHash, listpackOf, sealed, stringOf } from '../lib/payloads.ts';
import { ManualNode } from '../server/manual-node.ts';
import { Harness } from './harness.ts';

const STRING = '\x00\x05hello';
const SOURCE = "#!lua name=l\nredis.register_function('f', function() end)";
const LIBRARY = `\xf5${String.fromCharCode(SOURCE.length)}${SOURCE}`;
const BAD_DATA = { error: 'ERR Bad data format' };

test('RESTORE and FUNCTION RESTORE take exactly the known RDB versions', () => {
  const harness = new Harness();
  const versions = [9, 13, 14, 15, 16, 17, 18, 79, 80, 81, 82];
  const taken = [9, 13, 14, 15, 16, 17, 80, 81];
  const restores = (version: number): boolean =>
    harness.run('RESTORE', 'k', 0, sealed(STRING, version), 'REPLACE') === 'OK';
  expect(versions.filter(restores)).toEqual(taken);
  const loads = (version: number): boolean =>
    harness.run('FUNCTION', 'RESTORE', sealed(LIBRARY, version), 'FLUSH') === 'OK';
  expect(versions.filter(loads)).toEqual(taken);
});

test("a payload of version 81 has Valkey's types", () => {
  const harness = new Harness();
  expect(harness.run('RESTORE', 'h', 0, sealed(datedValkeyHash(4e12), 81))).toBe('OK');
  expect(harness.run('HPEXPIRETIME', 'h', 'FIELDS', 2, 'token', 'user')).toEqual([4e12, -1]);
  // The number of a hash in Redis, and of a type that Holdfast lacks in Valkey 9.2.
  expect(harness.run('RESTORE', 'other', 0, sealed('\x17\x00', 81))).toEqual(BAD_DATA);
});

test('a compact hash is taken only from version 15 on, and no payload may define a template', () => {
  const harness = new Harness();
  for (const version of [15, 17]) {
    expect(harness.run('RESTORE', version, 0, sealed(COMPACT_HASH, version))).toBe('OK');
    expect(harness.run('HGETALL', version)).toEqual(['f1', 'a', 'f2', '5']);
  }
  const refused = [
    sealed(COMPACT_HASH, 14),
    sealed(COMPACT_HASH, 81),
    sealed(COMPACT_HASH.slice(0, -2), 15),
    sealed('\x1f\x01\x02\x02f1\x02f1\x01a\x01b', 15),
    sealed('\x1f\x01\x80\xff\xff\xff\xff', 15),
    sealed('\xf2\x01\x02f1\x20\x00\x00\x01a', 15),
  ];
  for (const payload of refused) expect(harness.run('RESTORE', 'other', 0, payload)).toEqual(BAD_DATA);
});

test('a compact hash of a million fields is read with a small heap', async () => {
  vi.stubEnv('NODE_OPTIONS', '--max-old-space-size=64');
  onTestFinished(() => void vi.unstubAllEnvs());
  const script = startScript(
    `import { plainValueOf } from './src/commands/dump/compact-hash.ts';
    const payload = Buffer.alloc(7 + 2e6 + 10);
    payload.set([31, 1, 0x80]);
    payload.writeUInt32BE(1e6, 3);
    payload[payload.length - 10] = 15;
    const plain = plainValueOf(payload);
    console.log(plain[0], plain.length);`,
    [],
  );
  await script.lines(1);
  expect(script.wholeLines()).toEqual([`4 ${6 + 2e6}`]);
});

/** Returns what a replica, and then a standby, get for each of the commands. */
function passedOn(...commands: (readonly Arg[])[]): string[] {
  const node = ManualNode.leader();
  const client = node.connect();
  const passed: string[] = [];
  for (const audience of [Audience.redis, Audience.holdfast])
    node.server.effects.add(
      {
        audience,
        commandBytesMax: Infinity,
        save: () => undefined,
        onEffects: (effects) =>
          effects.propagate(audience, {
            command: (_db, { bytes }, start, end) => void passed.push(latin1Of(bytes, start, end)),
            whole: ({ name }) => void passed.push(`whole ${name}`),
          }),
        failed: (thrown) => node.threw.push(String(thrown)),
      },
      node.machine.keyspace,
    );
  for (const command of commands) client.sendBytes(commandFrame(command));
  while (node.commitAll().length > 0);
  expect(client.take()).toBe('+OK\r\n'.repeat(commands.length));
  return passed;
}

test.each([10, 14])('no replica or standby gets a short backlen, in a payload of version %d', (version) => {
  const list = `\x12\x01\x02${stringOf(listpackOf(['x'.repeat(16_378)], 'short'))}`;
  expect(passedOn(['RESTORE', 'k', 0, sealed(list, version)])).toEqual(['whole k', 'whole k']);
});

test.each([15, 17, 81])('no replica or standby gets a payload of version %d', (version) => {
  const passed = passedOn(
    ['RESTORE', 'k', 0, sealed(STRING, version)],
    ['FUNCTION', 'RESTORE', sealed(LIBRARY, version), 'FLUSH'],
  );
  const portable = latin1Of(commandFrame(['FUNCTION', 'RESTORE', sealed(LIBRARY, 10), 'FLUSH']));
  expect(passed).toEqual(['whole k', 'whole k', portable, portable]);
});
