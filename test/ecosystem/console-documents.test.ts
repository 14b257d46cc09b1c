// JSON documents and search indexes in the console, in a real browser. With PICTURES=DIR it leaves pictures there.
import path from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from 'vitest';
import { HTTP_PORT_OFFSET } from '../../src/cli/embedded/free-ports.ts';
import { startCluster } from '../e2e/lib/cluster.ts';
import type { TestNode } from '../e2e/lib/node-process.ts';
import { keyOfShard, startShards } from '../e2e/lib/shards.ts';
import { until } from '../e2e/lib/until.ts';
import { Browser, browserMissing } from './lib/browser.ts';

const EVIL = '<img src=x onerror=alert(1)>';

let browser: Browser;

beforeAll(async () => {
  if (browserMissing === undefined) browser = await Browser.open();
});
beforeEach((context) => context.skip(browserMissing !== undefined, browserMissing));
afterEach(() => {
  if (browserMissing === undefined) expect(browser.complaints.splice(0)).toEqual([]);
});
afterAll(async () => {
  if (browserMissing === undefined) await browser.close();
});

const nodeDirectives = (_: unknown, port: number): string[] => ['--http-port', String(port + HTTP_PORT_OFFSET)];
const startNode = async (): Promise<TestNode> => (await startCluster({ nodes: 1, nodeDirectives })).node(0);
const countOf = (selector: string): Promise<number> =>
  browser.eval(`document.querySelectorAll(${JSON.stringify(selector)}).length`);

async function picture(name: string): Promise<void> {
  const dir = process.env['PICTURES'];
  if (dir !== undefined) await browser.picture(path.join(dir, `${name}.png`));
}

async function logIn(node: TestNode, hash: string, user = ''): Promise<void> {
  await browser.go(`http://127.0.0.1:${node.port + HTTP_PORT_OFFSET}/${hash}`);
  await browser.type('input[name=user]', user);
  await browser.click('form.login button');
}

async function search(query: string): Promise<void> {
  await browser.type('#query', query);
  await browser.click('#find');
}

test('a document is a tree of exact text that opens by keyboard, and a small one can be edited', async () => {
  const node = await startNode();
  const odd = JSON.stringify({ [EVIL]: EVIL, 'a."b\\\n': [true] }).slice(1, -1);
  await node.ask('JSON.SET', 'order', '$', `{"ids":[12345678901234567890123,1.10],${odd},"n":9007199254740993}`);
  await node.ask('EXPIRE', 'order', 360_000);
  await node.ask('SET', 'plain', 'text');
  await logIn(node, '#keys');
  await browser.sees('plain', '.keys');
  await browser.type('select[aria-label=Type]', 'ReJSON-RL');
  expect(await browser.sees('order', '.keys')).not.toContain('plain');
  await browser.click('.keys button', 'order');
  expect(await browser.sees('n 9007199254740993', '.tree')).toContain(`${EVIL} "${EVIL}"`);
  await browser.eval("document.querySelector('.tree summary').focus()");
  await browser.press('Tab');
  await browser.press('Enter');
  await browser.sees('0 12345678901234567890123\n1 1.10', '.tree');
  await browser.click('.tree details details summary', '[true]');
  await browser.sees('0 true', '.tree');
  await picture('document');

  await browser.click('#edit');
  await browser.click('#save');
  await browser.sees('Written.', '.toast');
  expect(await node.ask('JSON.GET', 'order', 'ids')).toBe('[12345678901234567890123,1.10]');
  expect(await node.ask('TTL', 'order')).toBeGreaterThan(0);
  await browser.type('#content textarea', '{"n":');
  await browser.click('#save');
  await browser.sees('offset 5', '.toast');
  await node.ask('JSON.SET', 'order', '$', '"theirs"');
  await browser.type('#content textarea', '"mine"');
  await browser.click('#save');
  await browser.sees('Another client has changed this', '.toast');
  await browser.click('#edit', 'Done');
  await browser.click('#confirm', 'Discard');
  await browser.sees('$ "theirs"', '.tree');

  await browser.click('#new');
  await browser.type('#name', 'made');
  await browser.type('#type', 'ReJSON-RL');
  await browser.type('.value textarea', '{"new":1}');
  await browser.click('#make');
  await browser.sees('new 1', '.tree');
});

test('a document larger than any reply of the console is read in parts', async () => {
  const node = await startNode();
  const wide = Object.fromEntries(Array.from({ length: 10_001 }, (_, i) => [`m${i}`, i]));
  const list = Array.from({ length: 1_000_000 }, (_, i) => (i === 999_999 ? 'last' : 0));
  await node.ask('JSON.SET', 'big', '$', JSON.stringify({ list, wide, texts: ['x'.repeat(9 << 20), 'short'] }));
  await logIn(node, '#keys/0/big');
  for (const row of ['list array', '990000 … 999999', '999900 … 999999']) await browser.click('.tree summary', row);
  await browser.sees('999999 "last"', '.tree');
  expect(await countOf('.tree *')).toBeLessThan(1500);
  await browser.click('.tree summary', 'list array');
  await until('the closed branch to drop its rows', async () => (await countOf('.tree summary')) === 4);

  await browser.click('.tree summary', 'wide object');
  await browser.type('.tree input', 'm10000');
  await browser.click('.tree button');
  await browser.sees('m10000 10000', '.tree');
  await browser.click('.tree summary', 'texts array');
  await browser.sees('1 "short"', '.tree');
  await browser.click('.tree summary', '0 string, 9.0 MiB');
  await browser.sees('too large to show', '.tree');
  await picture('document-large');

  await node.ask('JSON.DEL', 'big', '$.list');
  await browser.click('.tree summary', 'list array');
  await browser.sees('Another client has changed this document', '.toast');
});

test('an index shows its definition and failures, and its results are paged, sorted and linked', async () => {
  const node = await startNode();
  await node.ask('FT.CREATE', 'books', 'PREFIX', 1, 'book:', 'SCHEMA', 'title', 'TEXT', 'year', 'NUMERIC', 'SORTABLE');
  await node.ask('FT.CREATE', EVIL, 'ON', 'JSON', 'PREFIX', 1, '<', 'SCHEMA', '$.a', 'AS', EVIL, 'TAG');
  await node.ask('JSON.SET', EVIL, '$', JSON.stringify({ a: EVIL }));
  await node.withClient((client) =>
    Promise.all(
      Array.from({ length: 25 }, (_, i) => client.send('HSET', `book:${i}`, 'title', `part${i}`, 'year', 2000 + i)),
    ),
  );
  await node.ask('HSET', 'book:odd', 'year', 'soon');
  await logIn(node, '#indexes');
  await browser.sees('books\tHASH book:*\t25\t1', '#indexes');
  await browser.click('#indexes a', 'books');
  await browser.sees('The last was book:odd: field year', '#failure');
  await browser.sees('year\tyear\tNUMERIC\tSORTABLE');
  await browser.type('#sort', 'year');
  await browser.type('#order', 'DESC');
  await browser.sees('book:24', '#results tbody tr:first-child');
  await picture('indexes');
  await browser.click('#pages button', 'Next');
  await browser.sees('21–25 of 25', '#pages');
  expect(await countOf('#pages button:last-child:disabled')).toBe(1);
  await browser.click('#results tbody tr:first-child a', 'book:4');
  await browser.sees('part4', '#content');
  await browser.eval('history.back()');
  await browser.sees('book:4', '#results tbody tr:first-child');

  await search('@year:[2003 2004]');
  await browser.sees('1–2 of 2', '#pages');
  await search('(part1');
  await browser.sees('Syntax error at offset', '#results');
  await node.ask('HSET', 'book:3', 'title', ' '.repeat(9 << 20));
  // FT.INFO waits until the value is indexed, which may take longer than the page's query would wait.
  await node.ask('FT.INFO', 'books');
  await search('@year:[2003 2003]');
  expect(await browser.sees('too large to show', '#results')).toContain('book:3');

  await browser.click('#indexes a', EVIL);
  expect((await browser.sees(EVIL, '#results')).split(EVIL)).toHaveLength(4);
  expect(await countOf('main img')).toBe(0);
});

test('a hit shows every value of an array, also of the field that it is sorted by', async () => {
  const node = await startNode();
  const schema = '$.name AS name TEXT $.tags[*] AS tags TAG $.sizes[*] AS sizes NUMERIC SORTABLE'.split(' ');
  await node.ask('FT.CREATE', 'shoes', 'ON', 'JSON', 'SCHEMA', ...schema); // 13 arguments
  await node.ask('JSON.SET', 'shoe:1', '$', '{"name":"Runner","tags":["red","blue"],"sizes":[41,42]}');
  await logIn(node, `#indexes/${String(new URLSearchParams({ index: 'shoes', text: '@tags:{blue}', sort: 'sizes' }))}`);
  expect(await browser.sees('shoe:1', '#results tbody')).toMatch(/\sRunner\s+\["red","blue"\]\s+\[41,42\]/);
});

test('keys lie in folders by their prefixes, and a search finds them in all', async () => {
  const node = await startNode();
  const fill = "for i = 1, 12000 do redis.call('SET', 'user:' .. i, i) end";
  await node.ask('EVAL', fill, 0);
  await node.ask('MSET', 'plain', 1, 'only:one', 1, `${EVIL}*:a:1`, 'deep', `${EVIL}*:a:2`, 1, `${EVIL}x:b`, 1);
  await logIn(node, '#keys');
  await browser.sees('at least', '.folder');
  await browser.click('.found > button:not([hidden])', 'More keys');
  await until('the end of the scan', async () => (await browser.sees('user:', '.keys')).includes('user:\n12.0 k keys'));
  expect([await countOf('.folder'), await countOf('.keys li')]).toEqual([2, 5]);
  await picture('folders');
  await browser.click('.folder', `${EVIL}*:`);
  await browser.click('.folder', 'a:');
  // A folder lists its keys while the scan goes on, in the order of their hashes.
  await browser.sees('a:2', '.keys');
  await browser.click('.keys button', 'a:1');
  await browser.sees('deep', '#content');
  expect([await countOf('.keys li'), await countOf('.trail button'), await countOf('main img')]).toEqual([2, 3, 0]);
  await picture('folder');
  await browser.type('.search input', 'user:');
  await browser.click('.search button');
  await until('more keys than one request describes', async () => (await countOf('.keys li')) > 1000);
  expect(await countOf('.folder, .trail button')).toBe(0);
  await browser.type('.search input', '');
  await browser.click('.search button');
  await browser.click('.trail button', 'All keys');
  await browser.sees('user:', '.keys');
});

test('an index that is being filled opens once it is ready, and a forbidden one is asked for only once', async () => {
  const node = await startNode();
  for (const name of ['own', 'secret']) await node.ask('FT.CREATE', name, 'PREFIX', 1, name, 'SCHEMA', 'n', 'NUMERIC');
  await node.ask('HSET', 'own:1', 'n', 1);
  await node.ask('ACL', 'SETUSER', 'eve', 'on', 'nopass', '+@all', '~own*');
  await logIn(node, '#keys', 'eve');
  await browser.sees('own:1', '.keys');
  // A real fill ends when it likes, so the page gets the node's error for one until the test ends it.
  await browser.eval(`(() => {
    const real = (window.realFetch = window.fetch);
    const error = "TRYAGAIN this node is still filling the index 'own': 40 % done";
    window.fetch = async (url, options) =>
      options.body?.includes('"FT.SEARCH","own"') ? Response.json({ replies: [{ error }] }) : real(url, options);
    location.hash = '#indexes/index=own';
  })()`);
  await browser.sees("still filling the index 'own': 40 % done", '.fault');
  await browser.sees('Your user may not read all keys of this index (secret*)', '#indexes');
  await picture('indexes-not-ready');
  await browser.eval('void (window.fetch = window.realFetch)');
  await browser.sees('own:1', '#results');
  const log = (await node.ask('ACL', 'LOG')) as unknown[][];
  expect(log.map((entry) => entry.slice(0, 2))).toEqual([['count', 1]]);
});

test("with shards a query finds the keys of all, and links each to its shard's console", async () => {
  const shards = await startShards({ nodes: [1, 1], nodeDirectives });
  const [s1, s2] = [shards.shard(0).node(0), shards.shard(1).node(0)];
  const [near, far] = [keyOfShard(0, 2, 'near'), keyOfShard(1, 2, 'far')];
  await s1.ask('JSON.SET', near, '$', '{"n":1}');
  await s2.ask('JSON.SET', far, '$', '{"n":2}');
  await s1.ask('FT.CREATE', 'all', 'ON', 'JSON', 'SCHEMA', '$.n', 'AS', 'n', 'NUMERIC');
  await logIn(s1, '#keys');
  await browser.sees('Healthy, 2 shards', '.health');
  await browser.click('nav a', 'Indexes');
  await browser.click('#indexes a', 'all');
  await browser.sees('1–2 of 2', '#pages');
  await browser.sees('Failures in s1', '#indexes');
  await picture('shard-indexes');
  await s2.kill9();
  await browser.click('#refresh');
  await browser.sees('no answer in time', '#indexes');
  s2.start();
  await browser.click('#results a', far);
  await browser.click('form.login button');
  await browser.sees('Keys of shard s2', 'h1');
  await browser.sees('n 2', '.tree');
});

test('a dictionary shows its best suggestions, and completes a prefix', async () => {
  const node = await startNode();
  await node.ask('FT.SUGADD', 'words', 'hello', 2);
  await node.ask('FT.SUGADD', 'words', EVIL, 1);
  await logIn(node, '#keys');
  await browser.click('.keys button', 'words');
  expect(await browser.sees(EVIL, '#key')).toContain('2 suggestions');
  await browser.type('#prefix', 'hello');
  await browser.click('#complete');
  expect(await browser.sees('2147483648', '#content')).not.toContain(EVIL);
});
