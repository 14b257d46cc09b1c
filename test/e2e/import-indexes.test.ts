// An import recreates the indexes of its source. No package has Redis with today's search module, so its files and its
// replication stream are written here, in the layout of Redis 8.8.
import fs from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { commandFrame } from '../../src/resp/frame.ts';
import { type Item, moduleData } from '../lib/module-values.ts';
import { startCluster } from './lib/cluster.ts';
import { runHoldfast, type TestNode } from './lib/node-process.ts';

const ONE = { double: 1 };
const PRODUCTS: Item[] = [
  ['products\0', 0x8, 3],
  ['name\0', 1, '$.name\0', 0x1, 0x3, 0, 0, { double: 2 }],
  ['color\0', 1, '$.color\0', 0x8, 0x200, 0, 0x3, '\0'],
  ['v\0', 1, '$.v\0', 0x10, 0, 0, 8, 2, 1, 1024, 0, 2, 2, 0, 16, 200, 40, { double: 0.01 }],
  ['JSON\0', 1, 'p:\0', 0, 0, 0, 0, ONE, 0, 0],
  [1, 'foo', 0, 1, 'shop\0'],
].flat();
const PRODUCTS_DEFINITION =
  'ON JSON PREFIX 1 p: STOPWORDS 1 foo SCHEMA $.name AS name TEXT WEIGHT 2 NOSTEM SORTABLE $.color AS color TAG ' +
  'CASESENSITIVE INDEXMISSING $.v AS v VECTOR HNSW 8 TYPE FLOAT32 DIM 2 DISTANCE_METRIC COSINE EF_RUNTIME 40';
const ADULTS: Item[] = [
  ['adults\0', 0, 1],
  ['age\0', 0, 0x2, 0, 0],
  ['HASH\0', 1, '\0', 1, '@age>17\0', 0, 0, 0, ONE, 0, 0],
  [0, 0],
].flat();

/** Returns a dump with both indexes, and the document {"name":"shoes"} in CBOR. */
const dumpOf = (version = 26): string =>
  `REDIS0014\xf7${moduleData('ft_index0', version, [1, 2, ...ADULTS, ...PRODUCTS])}\xfe\0` +
  `\x07\x03p:1${moduleData('ReJSON-RL', 4, ['\xa1\x64name\x65shoes'])}\xff${'\0'.repeat(8)}`;

const framesOf = (...commands: string[]): string =>
  Buffer.concat(commands.map((command) => commandFrame(command.split(' ')))).toString('latin1');

const CHANGES = framesOf(
  '_FT._CREATEIFNX flushed SCHEMA a TAG',
  'MULTI',
  'FLUSHALL',
  '_FT._CREATEIFNX later SCHEMA a TAG',
  'EXEC',
  'FT._CREATEIFNX gone SCHEMA a TAG',
  'FT._ALIASADDIFNX newest gone',
  'HSET h a x n 5',
  '_FT.ALIASUPDATE newest later',
  '_FT._ALTERIFNX later SCHEMA ADD n NUMERIC',
  '_FT._DROPINDEXIFX gone _FORCEKEEPDOCS',
);

async function demandChanges(node: TestNode): Promise<void> {
  expect(await node.ask('FT._LIST')).toEqual(['later']);
  expect(await node.ask('FT.SEARCH', 'newest', '@a:{x} @n:[5 5]', 'NOCONTENT')).toEqual([1, 'h']);
}

const startNode = async (): Promise<TestNode> => (await startCluster({ nodes: 1 })).node(0);

async function imported(node: TestNode, ...args: string[]): Promise<string> {
  const { exit, output } = await runHoldfast(['import', ...args, '--to', `127.0.0.1:${node.port}`]);
  expect(exit.code, output).toBe(0);
  return output;
}

function fileFor(node: TestNode, name: string, content: string): string {
  const file = path.join(node.dir, '..', name);
  fs.writeFileSync(file, content, 'latin1');
  return file;
}

async function definitionOf(node: TestNode, index: string): Promise<unknown[]> {
  const info = (await node.ask('FT.INFO', index)) as unknown[];
  return ['index_definition', 'attributes', 'stopwords_list'].map((name) => info[info.indexOf(name) + 1]);
}

test('a dump brings its indexes, names those that are refused, and another Holdfast gets them live', async () => {
  const [node, next] = await Promise.all([startNode(), startNode()]);
  const output = await imported(node, fileFor(node, 'dump.rdb', dumpOf()));
  expect(output).toContain('recreated the index "products"');
  expect(output).toContain('may split and score words differently');
  expect(output).toMatch(
    /"adults" was not recreated: .*FILTER.*\n {2}FT.CREATE adults ON HASH PREFIX 1 "" FILTER "@age>17" SCHEMA age NUMERIC/,
  );
  expect(await node.ask('FT.SEARCH', 'shop', 'shoes')).toEqual([1, 'p:1', ['$', '{"name":"shoes"}']]);
  await node.withClient((client) => client.pipeline([`FT.CREATE expected ${PRODUCTS_DEFINITION}`.split(' ')]));
  const expected = await definitionOf(node, 'expected');
  expect(await definitionOf(node, 'products')).toEqual(expected);

  const tuned = 'VECTOR SVS-VAMANA 8 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2 SEARCH_WINDOW_SIZE 50';
  await node.withClient((client) => client.pipeline([`FT.CREATE tuned SCHEMA v ${tuned}`.split(' ')]));
  await next.ask('FT.CREATE', 'expected', 'SCHEMA', 'own', 'TAG');
  expect(await imported(next, `redis://127.0.0.1:${node.port}`, '--cut-over')).toContain('kept the index "expected"');
  expect(await definitionOf(next, 'products')).toEqual(expected);
  expect(await definitionOf(next, 'tuned')).toEqual(await definitionOf(node, 'tuned'));
});

test('an append-only file brings the indexes of its end, and a later format is named', async () => {
  const node = await startNode();
  expect(await imported(node, fileFor(node, 'later.rdb', dumpOf(99)))).toContain(
    '"adults" and 1 more were not recreated',
  );
  await imported(node, fileFor(node, 'appendonly.aof', dumpOf() + CHANGES), '--force');
  await demandChanges(node);
});

/** Answers what a live import asks of a Redis that has sent the dump and the changes. */
function answerAsRedis(request: string): string {
  const bulk = (text: string): string => `$${text.length}\r\n${text}`;
  if (request.includes('PSYNC')) return `+FULLRESYNC ${'a'.repeat(40)} 0\r\n${bulk(dumpOf())}${CHANGES}`;
  if (!request.includes('INFO')) return request.includes('ACK') ? '' : '+OK\r\n';
  const fields = `redis_version:8.8.0 role:master master_replid:${'a'.repeat(40)} master_repl_offset:${CHANGES.length} db0:keys=1,expires=0 `;
  return `${bulk(fields.replaceAll(' ', '\r\n'))}\r\n`;
}

test('a live import follows the changes of indexes', async () => {
  const source = net.createServer((socket) => {
    // The import may exit with replies unread.
    socket.on('error', () => socket.destroy());
    socket.on('data', (chunk) =>
      socket.write(chunk.toString().split('*').slice(1).map(answerAsRedis).join(''), 'latin1'),
    );
  });
  onTestFinished(() => void source.close());
  await new Promise<void>((resolve) => source.listen(0, '127.0.0.1', resolve));
  const node = await startNode();
  const output = await imported(node, `redis://127.0.0.1:${(source.address() as net.AddressInfo).port}`, '--cut-over');
  expect(output).toContain('recreated the index "products"');
  await demandChanges(node);
});
