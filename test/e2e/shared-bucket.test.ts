// A real node and its snapshotter in a company's object store: with the data of others, a proxy, a private CA, and a
// lifecycle rule.
import fs from 'node:fs';
import * as http from 'node:http';
import * as net from 'node:net';
import path from 'node:path';
import * as tls from 'node:tls';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { readIdentity } from '../../src/log/disk/identity-file.ts';
import { ThrowawayCa } from '../lib/throwaway-ca.ts';
import { FaultProxy } from '../snapshots/stores/fault-proxy.ts';
import { foreignKeys } from '../snapshots/stores/foreign-names.ts';
import { CREDENTIALS, makeBucket, rawClient, startSwift, swiftMissing } from '../snapshots/stores/swift-server.ts';
import type { SwiftServer } from '../snapshots/stores/swift-server.ts';
import { startCluster } from './lib/cluster.ts';
import { HoldfastProcess, type TestNode } from './lib/node-process.ts';
import { StatefulSet } from './lib/stateful-set.ts';
import { until } from './lib/until.ts';

const AWS = {
  AWS_ACCESS_KEY_ID: CREDENTIALS.accessKeyId,
  AWS_SECRET_ACCESS_KEY: CREDENTIALS.secretAccessKey,
  AWS_EC2_METADATA_DISABLED: 'true',
  AWS_CONFIG_FILE: '/dev/null',
  AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
};
const SHORT_RETENTION = ['--snapshot-retention', '1', '--snapshot-interval', '1', '--archive-interval-seconds', '1'];

async function startNode(url: string, env: NodeJS.ProcessEnv = {}): Promise<TestNode> {
  const directives = ['--object-store', url];
  const cluster = await startCluster({ nodes: 1, ownStores: true, cold: true, directives });
  cluster.node(0).env = { ...process.env, ...AWS, ...env };
  await cluster.initAndStart();
  return cluster.node(0);
}

async function listen(server: net.Server): Promise<number> {
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void server.close());
  return (server.address() as net.AddressInfo).port;
}

function forward(from: NodeJS.ReadWriteStream & { destroy(): void }, port: number): void {
  const to = net.connect(port, '127.0.0.1').on('error', () => from.destroy());
  from.on('error', () => to.destroy());
  from.pipe(to).pipe(from);
}

/** Makes a bucket that keeps versions. */
async function versionedBucket(endpoint: string) {
  const Bucket = await makeBucket(endpoint);
  const { sdk, client } = await rawClient(endpoint);
  onTestFinished(() => client.destroy());
  await client.send(new sdk.PutBucketVersioningCommand({ Bucket, VersioningConfiguration: { Status: 'Enabled' } }));
  const put = (Key: string) => client.send(new sdk.PutObjectCommand({ Bucket, Key, Body: Key }));
  const remove = (Key: string) => client.send(new sdk.DeleteObjectCommand({ Bucket, Key }));
  const begin = (Key: string) => client.send(new sdk.CreateMultipartUploadCommand({ Bucket, Key }));
  /** Returns a line for each version, delete marker and unfinished upload of these keys, or of all. */
  const entries = async (keys?: readonly string[]): Promise<string[]> => {
    const { Versions = [], DeleteMarkers = [] } = await client.send(new sdk.ListObjectVersionsCommand({ Bucket }));
    const { Uploads = [] } = await client.send(new sdk.ListMultipartUploadsCommand({ Bucket }));
    return [
      ...Versions.map(({ Key, VersionId }) => `${Key} version ${VersionId}`),
      ...DeleteMarkers.map(({ Key, VersionId }) => `${Key} marker ${VersionId}`),
      ...Uploads.map(({ Key, UploadId }) => `${Key} upload ${UploadId}`),
    ].filter((line) => keys?.includes(line.split(' ')[0]!) ?? true);
  };
  return { name: Bucket, put, remove, begin, entries };
}

describe.skipIf(swiftMissing !== undefined)(`a bucket${swiftMissing ? ` (skipped: ${swiftMissing})` : ''}`, () => {
  let swift: SwiftServer;
  beforeAll(async () => {
    swift = await startSwift('versions');
  });
  afterAll(() => swift.stop());

  test.each(['', 'backups/'])('with the prefix "%s" loses nothing of others, and our leftovers go', async (prefix) => {
    const bucket = await versionedBucket(swift.endpoint);
    // The snapshotter removes leftovers when they are a day old, so the listings say that all are older.
    const ageing = new FaultProxy(swift.port);
    const edit = (text: string): string => text.replace(/(<LastModified>|<Initiated>)\d{4}/g, '$12004');
    ageing.fault = ({ method, query }) =>
      method === 'GET' && ['versions', 'uploads', 'list-type'].some((name) => query.has(name))
        ? { do: 'edit-answer', edit }
        : undefined;
    await ageing.start();
    onTestFinished(() => ageing.stop());
    const node = await startNode(`s3://${bucket.name}/${prefix}?endpoint=${ageing.endpoint}`);
    const { clusterId } = readIdentity(node.dir);
    const saveAnother = async (): Promise<void> => {
      await node.ask('INCR', 'n');
      await node.save();
    };
    await saveAnother();
    await node.stop();
    const data = (await bucket.entries()).map((line) => line.split(' ')[0]!).find((key) => key.endsWith('/data.rdb'))!;
    const folder = data.slice(prefix.length, -'data.rdb'.length);

    const below = foreignKeys(clusterId, folder).map((key) => prefix + key);
    const beside = [`backups-2/${folder}data.rdb`, `other/${folder}data.rdb`, 'video/raw.mov'];
    // Holdfast does not delete a record, so a lifecycle rule or a person has done that.
    const foreign = [...below, ...beside, `${prefix}cluster-earlier/cluster.json`];
    const ownUpload = `${prefix}cluster-${clusterId}/snapshots/0000000000000001-aaaaaaaa/data.rdb`;
    for (const key of foreign) await bucket.put(key);
    for (const key of foreign) await bucket.begin(key);
    let before = await bucket.entries(foreign);
    expect(before).toHaveLength(2 * foreign.length);

    // First the retention meets the foreign objects.
    node.start(...SHORT_RETENTION);
    await node.waitReady();
    await until('the deletion of the first snapshot', async () => {
      await saveAnother();
      return ageing.seen.some(({ method, path }) => method === 'DELETE' && path.endsWith(`${folder}state`));
    });
    await node.stop();
    expect(await bucket.entries(foreign)).toEqual(before);

    // Then their owners delete them, and the first pass after a start meets their old versions.
    for (const key of foreign) await bucket.remove(key);
    await bucket.begin(ownUpload);
    before = await bucket.entries(foreign);
    expect(before).toHaveLength(3 * foreign.length);
    await node.start(...SHORT_RETENTION).says(/deleted backups that the retention does not need.* leftovers=[1-9]/);
    expect(await bucket.entries(foreign)).toEqual(before);
    expect(await bucket.entries([data, ownUpload])).toEqual([]);
    expect(await node.ask('GET', 'n')).not.toBeNull();
  });

  test('with a private CA is reached through HTTPS_PROXY, by the snapshotter and by commands', async () => {
    const ca = new ThrowawayCa();
    onTestFinished(() => fs.rmSync(ca.dir, { recursive: true }));
    const { cert, key } = ca.sign('s3');
    const pair = { cert: fs.readFileSync(cert), key: fs.readFileSync(key) };
    const tlsPort = await listen(tls.createServer(pair, (socket) => forward(socket, swift.port)));
    // The endpoint itself hangs up, so only the proxy leads to the server.
    const endpoint = `127.0.0.1:${await listen(net.createServer((socket) => socket.destroy()))}`;
    const proxy = http.createServer().on('connect', ({ url, headers }, socket) => {
      if (url !== endpoint || headers['proxy-authorization'] !== `Basic ${btoa('user:s3cr3t')}`)
        return void socket.end('HTTP/1.1 407 Who are you\r\n\r\n');
      socket.write('HTTP/1.1 200 OK\r\n\r\n');
      forward(socket, tlsPort);
    });
    const proxyAddress = `127.0.0.1:${await listen(proxy)}`;
    const env = { HTTPS_PROXY: `http://user:s3cr3t@${proxyAddress}`, NODE_EXTRA_CA_CERTS: ca.cert };
    const url = `s3://${await makeBucket(swift.endpoint)}/a?endpoint=https://${endpoint}`;
    const node = await startNode(url, env);
    await node.ask('SET', 'k', 'v');
    await node.save();

    const run = async (more: NodeJS.ProcessEnv, ...args: readonly string[]): Promise<string> => {
      const command = new HoldfastProcess(['snapshot', ...args, '--store', url], { env: { ...node.env, ...more } });
      return `${(await command.exited).code} ${command.output}`;
    };
    const [copied, untrusted, unknown] = await Promise.all([
      run({}, 'copy', '--to', url.replace('/a?', '/kept?')),
      run({ NODE_EXTRA_CA_CERTS: undefined }, 'list'),
      run({ HTTPS_PROXY: `http://user:wr0ng@${proxyAddress}` }, 'list'),
    ]);
    expect(copied).toMatch(/^0 .*checksums match/);
    expect(untrusted).toMatch(/^1 .*NODE_EXTRA_CA_CERTS/);
    expect(unknown).toMatch(/^1 .*407.*check the proxy in HTTPS_PROXY/);
    expect(unknown).not.toContain('wr0ng');
  });
});

test('an expired cluster.json comes back with its name and predecessor, also after a restart', async () => {
  const set = await StatefulSet.make(1);
  const store = path.join(set.dir, 'bucket');
  fs.mkdirSync(store);
  const named = ['--object-store', store, '--cluster-name', 'shop', '--restore-if-empty', 'yes'];
  set.directives = () => [...named, ...SHORT_RETENTION];
  const save = async (): Promise<void> => {
    await set.answers(0, 'SET k 1', 'OK');
    await set.answers(0, 'SAVE', 'OK');
  };
  set.start(0);
  await save();
  const predecessor = set.clusterId(0);
  await set.lose(0);
  set.start(0);
  await save();
  const file = path.join(store, `cluster-${set.clusterId(0)}`, 'cluster.json');
  const read = (): unknown => JSON.parse(fs.readFileSync(file, 'utf8'));
  const written = (): Promise<unknown> => until('the record', read);
  const record = read();
  expect(record).toMatchObject({ name: 'shop', predecessor });

  fs.rmSync(file);
  await save();
  expect(await written()).toEqual(record);

  await set.kill(0);
  fs.rmSync(file);
  set.start(0);
  expect(await written()).toEqual(record);

  // A node of an earlier release has kept no note, and has removed the files of its restore by now.
  await set.answers(0, 'GET k', '1');
  await set.kill(0);
  for (const name of [file, 'cluster-record.json', 'restore'])
    fs.rmSync(path.resolve(set.volume(0), name), { recursive: true, force: true });
  set.start(0);
  expect(await written()).toMatchObject({ name: 'shop', predecessor });
});
