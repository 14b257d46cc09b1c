// The key browser shows what people look for first, finds a row, and changes it in place.
import { afterAll, expect, test } from 'vitest';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { tempDir } from '../e2e/lib/cluster.ts';
import { until } from '../e2e/lib/until.ts';
import { makeUser } from './lib/console-tab.ts';
import { KeyBrowser } from './lib/key-browser.ts';

const EVIL = '<img src=x onerror=alert(1)>';
const store = tempDir();
afterAll(() => removeWhole(store));
const page = new KeyBrowser(['--object-store', store, '--archive-interval-seconds', '1']);

/** Runs a command for each i from `first` to `last`. `args` is Lua. */
const repeat = (command: string, key: string, args: string, last: number, first = 1): Promise<unknown> =>
  page.node.ask('EVAL', `for i = ${first}, ${last} do redis.call('${command}', KEYS[1], ${args}) end`, 1, key);

const firstRow = async (text: string): Promise<string[]> =>
  (await page.browser.sees(text, '#content tbody tr:first-child')).trim().split(/\s+/);

async function goTo(name: string): Promise<void> {
  await page.browser.type('#wanted', name);
  await page.browser.click('#go');
  await page.idle();
}

test('a leaderboard shows its top first, and its bottom on request', async () => {
  await repeat('ZADD', 'board', "10 * i, 'player' .. i", 250);
  await page.visit('#keys/0/board');
  expect(await firstRow('player')).toEqual(['1', 'player250', '2500']);
  await page.pictures('leaderboard');
  await page.browser.click('#more-rows');
  await page.browser.sees('200\tplayer51', '#content tbody tr:last-child');
  await page.browser.click('.choice button', 'Lowest first');
  expect(await firstRow('player1\t')).toEqual(['1', 'player1', '10']);
});

test('a stream shows its newest entries first, and its oldest on request', async () => {
  await repeat('XADD', 'events', "i .. '-0', 'n', i", 150);
  await page.visit('#keys/0/events');
  expect(await firstRow('-0')).toEqual(['150-0', 'n:', '150']);
  await page.pictures('stream');
  await page.browser.click('#more-rows');
  await page.idle();
  expect(await page.texts('#content td:first-child')).toEqual(Array.from({ length: 150 }, (_, i) => `${150 - i}-0`));
  await page.browser.click('.choice button', 'Oldest first');
  await firstRow('1-0');
});

test('a member of a leaderboard is found among its neighbours, and edited there by keyboard', async () => {
  await repeat('ZADD', 'board', "10 * i, 'player' .. i", 1000);
  await page.visit('#keys/0/board');
  await goTo('nobody');
  expect(await page.message()).toBe('There is no member nobody.');
  await goTo('player500');
  expect(await page.texts('tr:has(mark)')).toEqual(['501\tplayer500\t5000']);
  await page.browser.click('#edit');
  const focused = (): Promise<string> => page.browser.eval('document.activeElement.ariaLabel');
  const edit = 'document.querySelector(\'[aria-label="Edit player500"]\')';
  await until('the row', () => page.browser.eval(`(${edit}.focus(), true)`));
  await page.browser.press('Enter');
  await until('the field of the score', async () => (await focused()) === 'Score of player500');
  await page.pictures('score');
  await page.browser.press('Escape');
  await until("the row's button", async () => (await focused()) === 'Edit player500');
  await page.browser.press('Enter');
  await page.browser.type('td input', '5000.5');
  await page.browser.press('Enter');
  await page.browser.sees('5000.5', 'tr:has(mark) .cell');
  await page.idle();
  expect([await page.node.ask('ZSCORE', 'board', 'player500'), await focused()]).toEqual(['5000.5', 'Edit player500']);
  await page.browser.click('#to-start');
  await firstRow('player1000');
});

test.each([
  ['a field', 'HSET', "'f' .. i, 'v' .. i", 'f777', ['f777', 'v777']],
  ['a member of a set', 'SADD', "'m' .. i", 'm777', ['m777']],
  ['an id', 'XADD', "i .. '-1', 'n', i", '777', ['777-1', 'n:', '777']],
  ['an index', 'RPUSH', "'e' .. i", '-2', ['998', 'e999']],
])('the table jumps to %s', async (_, command, args, wanted, row) => {
  await repeat(command, 'k', args, 1000);
  await page.visit('#keys/0/k');
  await goTo(wanted);
  expect(await firstRow(row[0]!)).toEqual(row);
});

test('a field is edited in its row, and keeps its TTL and its line endings', async () => {
  await page.node.ask('HSET', 'h', EVIL, 'one\r\ntwo', 'other', EVIL);
  await page.node.ask('HEXPIRE', 'h', 360_000, 'FIELDS', 1, EVIL);
  await page.edit('h');
  await page.browser.click('td button', 'Edit');
  await page.browser.type('td textarea', 'one\nthree');
  await page.pictures('field');
  expect(await page.answerTo('#save')).toBe('Written.');
  expect(await page.node.ask('HGET', 'h', EVIL)).toBe('one\r\nthree');
  await page.browser.sees('4 days', '#content td');
  expect(await page.texts('main img')).toEqual([]);
});

test("a row that another client has changed shows that client's value, and keeps the typed one", async () => {
  await page.node.ask('HSET', 'h', 'f', 'first');
  await page.edit('h');
  await page.browser.click('td button', 'Edit');
  await page.browser.type('td textarea', 'mine');
  await page.node.ask('HSET', 'h', 'f', 'theirs');
  expect(await page.answerTo('#save')).toContain('was changed by another client');
  await page.browser.sees('Now: theirs', '#content td');
  expect(await page.node.ask('HGET', 'h', 'f')).toBe('theirs');
  expect(await page.answerTo('#save')).toBe('Written.');
  expect(await page.node.ask('HGET', 'h', 'f')).toBe('mine');
});

test('an element of a list is edited and removed by its index, unless the list has shifted', async () => {
  await page.node.ask('RPUSH', 'l', 'same', 'b', 'same', 'c');
  await page.edit('l');
  await page.pictures('list');
  expect(await page.answerTo('[aria-label="Remove 2"]')).toBe('Removed.');
  await page.browser.click('[aria-label="Edit 1"]');
  await page.browser.type('td textarea', 'B');
  expect(await page.answerTo('#save')).toBe('Written.');
  expect(await page.node.ask('LPOP', 'l')).toBe('same');
  expect(await page.answerTo('[aria-label="Remove 0"]')).toContain('Nothing was written');
  expect(await page.node.ask('LRANGE', 'l', 0, -1)).toEqual(['B', 'c']);
  expect(await page.texts('#content td:nth-child(2)')).toEqual(['B', 'c']);
});

test('binary names and values survive, and are told from text that looks the same', async () => {
  await page.node.ask('HSET', 'h', '\xff', 'text', '\\xff', '\xfe\x00');
  await page.edit('h');
  expect(await page.texts('td button')).toEqual(['Edit', 'Remove', 'Remove']);
  await page.browser.click('td button', 'Edit');
  await page.browser.type('td textarea', 'new');
  await page.answerTo('#save');
  expect(await page.node.ask('HGETALL', 'h')).toEqual(['\xff', 'new', '\\xff', '\xfe\x00']);
  await page.answerTo('tr:last-child .danger');
  expect(await page.node.ask('HKEYS', 'h')).toEqual(['\xff']);
});

test('the list of keys and an open value say when they were read, and are read again on request', async () => {
  await page.node.ask('SET', 'k', 'old');
  await page.visit('#keys/0/k');
  await page.browser.sees('as of ', '#key .read-at');
  await page.browser.sees('as of ', '.bar .read-at');
  await page.browser.sees('k', '.keys');
  await page.node.ask('MSET', 'k', 'new', '', 'nameless');
  await page.browser.click('#refresh-key');
  await page.browser.sees('new', '#content');
  await page.browser.click('#refresh-keys');
  await page.browser.sees('(empty name)', '.keys');
});

test('a long value is cut, and can be expanded', async () => {
  await page.node.ask('HSET', 'h', 'f', `${'long '.repeat(1000)}the end`);
  await page.visit('#keys/0/h');
  expect(await page.browser.sees('long', '#content td')).not.toContain('the end');
  await page.pictures('long');
  await page.browser.click('td button', 'Show all');
  await page.browser.sees('the end', '#content td');
});

test('the history shows a past value without a write, also to a user who may only read', async () => {
  await makeUser(page.node, 'reader', '+@read ~*');
  await page.node.ask('SET', 'past', `${EVIL}${'x'.repeat(5000)}the end`);
  await page.node.ask('DEL', 'past');
  await page.node.ask('ZADD', 'past', 1.5, 'ada', 2, '\xff');
  await page.node.ask('DEL', 'past');
  await page.visit('#keys/0/past', { user: 'reader' });
  await page.browser.click('.history');
  await page.browser.click('#changes tr:nth-child(1) button', 'Value before');
  expect(await page.browser.sees('zset of 2', '#past')).toContain('ada\t1.5\n\\xff\t2');
  await page.pictures('past-value');
  await page.browser.click('#changes tr:nth-child(2) button', 'Value before');
  await page.browser.sees('The key did not exist', '#past');
  await page.browser.click('#changes tr:nth-child(3) button', 'Value before');
  expect(await page.browser.sees('the end', '#past pre')).toContain(EVIL);
  expect(await page.texts('#changes button')).not.toContain('Bring back');
  expect(await page.node.ask('EXISTS', 'past')).toBe(0);
});

test('the history shows the beginning of a large past value, and says so', async () => {
  await repeat('RPUSH', 'large', 'i', 1001);
  await page.node.ask('DEL', 'large');
  await page.visit('#keys/0/large');
  await page.browser.click('.history');
  await page.browser.click('#changes button', 'Value before');
  await page.browser.sees('only the beginning', '#past');
  expect(await page.texts('#past tbody tr:last-child')).toEqual(['999\t1000']);
});

test('the keys of a folder are sorted as far as they are loaded', async () => {
  await page.node.ask('EVAL', "for i = 100, 499 do redis.call('SET', 'user:' .. i, i) end", 0);
  await page.visit('#keys');
  await page.browser.click('.folder', 'user:');
  await page.browser.sees('string', '.keys');
  for (let pages = 0; pages < 2; pages++) {
    await page.browser.sees('More keys', '.found > button:not([hidden])');
    const names = await page.texts('.keys span');
    expect(names.length).toBeGreaterThanOrEqual(50 * (pages + 1));
    expect(names).toEqual(names.toSorted());
    await page.browser.click('.found > button');
  }
});

test('the Back button goes up a folder, and a reload stays in it', async () => {
  await page.node.ask('MSET', 'a:\xff?:1', 'deep', 'a:\xff?:2', 2, 'a:3', 3, 'top', 4);
  await page.visit('#overview');
  await page.browser.click('nav a', 'Keys');
  await page.browser.click('.folder', 'a:');
  await page.browser.click('.folder', '?:');
  await page.browser.click('.keys button', '?:1');
  await page.browser.sees('deep', '#content');
  await page.browser.eval('history.back()');
  await page.browser.sees('a:3', '.keys');
  await page.browser.eval('history.back()');
  await page.browser.sees('top', '.keys');
  await page.browser.eval('history.go(2)');
  await page.browser.sees('deep', '#content');
  await page.browser.eval('window.isOld = true, location.reload()');
  await until('the reload', () => page.browser.eval('window.isOld === undefined'));
  await page.browser.sees('?:2', '.keys');
  await page.browser.sees('deep', '#content');
  expect(await page.texts('.trail button')).toEqual(['All keys', 'a:', '\\xff?:']);
});

test('a leaderboard of a million members opens at its top within a second', { tags: ['timed'] }, async () => {
  for (let first = 1; first < 1e6; first += 50_000)
    await repeat('ZADD', 'board', "i, 'player' .. i", first + 49_999, first);
  await page.visit('#keys');
  await page.browser.sees('board', '.keys');
  const startedMs = performance.now();
  await page.browser.click('.keys button', 'board');
  expect(await firstRow('player')).toContain('player1000000');
  expect(performance.now() - startedMs).toBeLessThan(1000);
});
