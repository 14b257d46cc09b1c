import { expect, test } from 'vitest';
import { ReplicatedSettings } from '../../src/base/replicated-settings.ts';
import { payloadOf, PayloadReader } from '../../src/commands/dump/payload.ts';
import { DEFINITION } from '../../src/features/all.ts';
import { TODAY } from '../../src/old/old.ts';
import { Keyspace } from '../../src/store/keyspace/keyspace.ts';
import { FileBuilder, load } from '../snapshots/files.ts';

test("a payload is read under the cluster's secret hash key, so that nobody can make its members collide", () => {
  const source = load(new FileBuilder().raw(0).string('k').string('v').end(), {}).keyspace;
  const payload = payloadOf(source, source.database(0).at(0));
  const keyspace = new Keyspace({ databases: 1, hashKey: new Uint8Array(16).fill(7), types: DEFINITION.types });
  const surroundings = { keyspace, settings: new ReplicatedSettings(), old: TODAY };
  const used: Uint8Array[] = [];
  new PayloadReader().read(payload, 0, payload.length, surroundings, ({ hashKey }) => used.push(hashKey));
  expect(used).toEqual([keyspace.hashKey]);
});

const payloadOfString = (text: string): Uint8Array => {
  const { keyspace } = load(new FileBuilder().raw(0).string('k').string(text).end(), {});
  return payloadOf(keyspace, keyspace.database(0).at(0));
};

test("a small value's payload takes little memory, since a standby's copy makes one for each key", () => {
  expect(payloadOfString('v').buffer.byteLength).toBeLessThanOrEqual(1024);
});

test.each([250, 200_000])('payloads of about %i bytes, where their chunks change, are read back', (size) => {
  const keyspace = new Keyspace({ databases: 1, hashKey: new Uint8Array(16), types: DEFINITION.types });
  const surroundings = { keyspace, settings: new ReplicatedSettings(), old: TODAY };
  for (let length = size - 20; length <= size + 20; length++) {
    const payload = payloadOfString('v'.repeat(length));
    const copies: Uint8Array[] = [];
    new PayloadReader().read(payload, 0, payload.length, surroundings, (read, h) => copies.push(payloadOf(read, h)));
    expect(copies.map((copy) => Buffer.compare(copy, payload))).toEqual([0]);
    expect(Buffer.from(payload).includes('v'.repeat(length))).toBe(true);
  }
});
