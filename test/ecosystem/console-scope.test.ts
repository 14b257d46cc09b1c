// The console in a real browser, on one of three shards and on a standby. With PICTURES=DIR it leaves pictures there.
import path from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { HTTP_PORT_OFFSET } from '../../src/cli/embedded/free-ports.ts';
import { startCluster } from '../e2e/lib/cluster.ts';
import type { TestNode } from '../e2e/lib/node-process.ts';
import { keyOfShard, slotOfKey, startShards } from '../e2e/lib/shards.ts';
import { addressOf, caughtUp, holdfast } from '../e2e/lib/standby.ts';
import { until } from '../e2e/lib/until.ts';
import { Browser, browserMissing } from './lib/browser.ts';

let browser: Browser;

beforeAll(async () => {
  if (browserMissing === undefined) browser = await Browser.open();
});
beforeEach((context) => context.skip(browserMissing !== undefined, browserMissing));
afterAll(async () => {
  if (browserMissing === undefined) await browser.close();
});

const nodeDirectives = (_: unknown, port: number): string[] => ['--http-port', String(port + HTTP_PORT_OFFSET)];
const countOf = (selector: string): Promise<number> =>
  browser.eval(`document.querySelectorAll(${JSON.stringify(selector)}).length`);

async function picture(name: string): Promise<void> {
  const dir = process.env['PICTURES'];
  if (dir !== undefined) await browser.picture(path.join(dir, `${name}.png`));
}

async function logIn(node: TestNode): Promise<void> {
  await browser.go(`http://127.0.0.1:${node.port + HTTP_PORT_OFFSET}/`);
  await browser.click('form.login button');
}

/** Has the page find these fields in its own shard's report, for states that are costly to bring about. */
function pretend(fields: object): Promise<void> {
  return browser.eval(`(() => {
    const real = (window.realFetch ??= window.fetch);
    window.fetch = async (url, options) => {
      const response = await real(url, options);
      if (!options.body?.includes('"SHARDS"')) return response;
      const [own, ...others] = JSON.parse((await response.json()).replies[0]);
      const fields = ${JSON.stringify(fields)};
      return Response.json({ replies: [JSON.stringify([{ ...own, ...fields }, ...(fields.standing ? [] : others)])] });
    };
  })()`);
}

test('the console of a shard shows all shards and their moves, and says which pages cover only its own', async () => {
  const shards = await startShards({ nodes: [1, 1, 1], nodeDirectives });
  const [s1, s2, s3] = [shards.shard(0).node(0), shards.shard(1).node(0), shards.shard(2).node(0)];
  const names = Array.from({ length: 300 }, (_, i) => `user:${i}`);
  const ownerOf = (key: string): TestNode => (slotOfKey(key) < 5461 ? s1 : slotOfKey(key) < 10923 ? s2 : s3);
  for (const [i, node] of [s1, s2, s3].entries()) {
    const own = names.filter((key) => ownerOf(key) === node);
    await node.withClient((client) => Promise.all(own.map((key) => client.send('SET', key, 'x'.repeat(9000 >> i)))));
  }
  await logIn(s1);
  await browser.sees('Healthy, 3 shards', '.health');
  await browser.sees('300\nkeys in all shards', '.tiles');
  await browser.sees(`${String(await s1.ask('DBSIZE'))}\nkeys in s1`, '.tiles');
  await picture('shard-overview');
  await browser.click('nav a', 'Shards');
  expect(await browser.sees('s3', '#shards')).toMatch(
    /s1\s+this shard\s+serving\s+5,461\s+0–5460[^]*s2[^]*10923–16383/,
  );
  await browser.sees('No slots are moving', '#moves');
  await picture('shards');

  await browser.click('nav a', 'Keys');
  await browser.sees('Keys of shard s1', 'h1');
  await browser.sees('This page covers only shard s1', '.scope');
  await browser.click('.folder', 'user:');
  await browser.click('.keys button:not(.folder)', 'user:');
  await browser.sees('xxx', '#content');
  await picture('shard-keys');
  const foreign = keyOfShard(1, 3, 'other');
  await s2.ask('SET', foreign, 'on the second shard');
  await browser.type('.search input', foreign);
  await browser.click('.search button');
  await browser.sees(`A key named ${foreign} belongs to shard s2`, '.note');
  expect(await countOf('.keys li')).toBe(0);
  await browser.click('.note a');
  await browser.click('form.login button');
  await browser.sees('on the second shard', '#content');

  // The receiver is down, so the moves stay under way.
  await browser.click('nav a', 'Shards');
  await s3.kill9();
  await s1.ask('HOLDFAST', 'MOVESLOTS', 's3', '0-1999');
  await s1.ask('HOLDFAST', 'MOVESLOTS', 's2', '4461-5460');
  await browser.sees('Shard s3 has no leader that answers', '.health');
  expect(await browser.sees('queued', '#moves')).toMatch(
    /s1\s+s3\s+2,000 slots\s+0–1999\s+waits for s3\s+s1\s+s2\s+1,000/,
  );
  await browser.sees('10,923\nof 16,384 slots served', '.tiles');
  await picture('shards-one-down');
  s3.start();
  await browser.sees('7,461', '#shards');
  await browser.sees('No slots are moving', '#moves');

  const [report] = JSON.parse(String(await s1.ask('HOLDFAST', 'SHARDS'))) as object[];
  await pretend({
    closed: [[5461, 6460]],
    waiting: 'shard s4 does not answer',
    outsiders: [{ ...report, standing: 'copy' }],
  });
  await browser.sees('closed', '#shards');
  await browser.sees('is a restored copy', 'td');
  await picture('shards-closed');
  await pretend({ standing: 'copy', outsiders: [report] });
  await browser.sees('runs beside this copy', 'td');
  await picture('shards-copy');
  expect(browser.complaints).toEqual([]);
});

test('the console of a standby says so on every page, and offers writes only once it is promoted', async () => {
  const [primary, standby] = await Promise.all([
    startCluster({ nodes: 1 }),
    startCluster({ nodes: 1, nodeDirectives }),
  ]);
  await primary.node(0).ask('HSET', 'user:1', 'name', 'Ada');
  await holdfast('standby', addressOf(primary.node(0)), '--to', addressOf(standby.node(0)));
  await caughtUp(standby, primary);
  await logIn(standby.node(0));
  await browser.sees('commands / s', '.tiles');
  await browser.sees('this node', '.nodes');
  await picture('standby-overview');
  const pages = await browser.eval<string[]>("[...document.querySelectorAll('nav a')].map((link) => link.innerText)");
  expect([pages.length, pages.includes('Shards')]).toEqual([10, false]);
  for (const page of pages) {
    await browser.click('nav a', page);
    await browser.sees(page, 'nav a[aria-current]');
    expect(await browser.sees('Standby, read-only', '.standby')).toContain(addressOf(primary.node(0)));
  }

  await browser.type('input[type=search]', 'maxmemory-policy');
  await until('one directive', async () => (await countOf('.directive:has(em)')) > 0);
  expect(await countOf('.directive:has(em) button')).toBe(0);
  await browser.click('nav a', 'Users');
  await browser.sees('default', 'td');
  expect(await browser.sees('Refresh', 'main button')).toBe('Refresh');
  await browser.click('nav a', 'Commands');
  await browser.type('#command', 'DEL user:1');
  await browser.click('#run');
  expect(await browser.sees('this cluster is read-only', '.output')).not.toContain('Tick');
  expect(await countOf('#may-write')).toBe(0);
  await picture('standby-commands');
  await browser.click('nav a', 'Keys');
  await browser.click('.keys button', 'user:1');
  await browser.sees('Ada', '#content');
  expect(await countOf('#new, #edit')).toBe(0);
  await picture('standby-keys');

  await holdfast('promote', '--to', addressOf(standby.node(0)));
  await until('the page to offer writes', async () => (await countOf('#new, #edit')) === 2);
  expect(await countOf('.standby *')).toBe(0);
  expect(browser.complaints).toEqual([]);
});

test('on a phone, the tab bar shows every page with its whole title, and covers nothing of the page', async () => {
  const shards = await startShards({ nodes: [1], nodeDirectives });
  onTestFinished(() => browser.resize(1280, 900));
  await logIn(shards.shard(0).node(0));
  await browser.sees('Shards', 'nav');
  await browser.sees('commands / s', '.tiles');
  for (const width of [320, 375, 701, 760]) {
    await browser.resize(width, 667);
    await picture(`tab-bar-${width}`);
    const faults = await browser.eval(`(() => {
      const box = (node) => node.getBoundingClientRect();
      const isCut = (link) => box(link).right > ${width} || box(link.lastChild).width > box(link).width;
      const barPixels = box(document.querySelector('nav')).height;
      return {
        cut: [...document.querySelectorAll('nav a')].filter(isCut).map((link) => link.innerText),
        covers: barPixels > parseFloat(getComputedStyle(document.body).paddingBottom),
      };
    })()`);
    expect(faults, `at ${width} px`).toEqual({ cut: [], covers: false });
  }
});
