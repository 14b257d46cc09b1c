// The key browser writes what the user meant, once, and says what has happened.
import { expect, onTestFinished, test } from 'vitest';
import { keyOfShard, startShards } from '../e2e/lib/shards.ts';
import { until } from '../e2e/lib/until.ts';
import { ConsoleProxy } from './lib/console-proxy.ts';
import { consoleOf, httpPortOf, makeUser, withConsole } from './lib/console-tab.ts';
import { KeyBrowser } from './lib/key-browser.ts';

// Protected mode would refuse all that comes through a proxy.
const page = new KeyBrowser(['--protected-mode', 'no']);
const KEY_TTL = 'input[placeholder="TTL, seconds"]';
const OPTIONAL_TTL = 'input[placeholder="TTL, seconds (optional)"]';
const ELEMENT = 'input[placeholder^=Element]';

/** Opens a key in edit mode through a proxy. */
async function editByProxy(key: string): Promise<ConsoleProxy> {
  const proxy = await ConsoleProxy.start(httpPortOf(page.node));
  onTestFinished(() => proxy.close());
  await page.edit(key, { url: proxy.url });
  return proxy;
}

async function fill(fields: Readonly<Record<string, string>>): Promise<void> {
  for (const [label, text] of Object.entries(fields))
    await page.browser.type(`.value input[placeholder=${label}]`, text);
}

test.each(['0', '-1', '1.5', '', '1e30'])("a key's TTL of '%s' is refused, and the key stays", async (ttl) => {
  await page.node.ask('SET', 'k', 'v');
  await page.edit('k');
  await page.browser.type(KEY_TTL, ttl);
  expect(await page.answerTo('.edit button', 'Expire')).toContain('A TTL must be a whole number');
  expect(await page.node.ask('TTL', 'k')).toBe(-1);
});

test.each(['0', '1.5'])('a hash field with a TTL of %s is refused, and nothing is written', async (ttl) => {
  await page.node.ask('HSET', 'h', 'f', 'old');
  await page.edit('h');
  await fill({ Field: 'f', Value: 'new' });
  await page.browser.type(OPTIONAL_TTL, ttl);
  const message = await page.answerTo('#add');
  expect(await page.node.ask('HGET', 'h', 'f')).toBe('old');
  expect(message).toContain('A TTL must be a whole number');
});

test('a hash field is written with its TTL, and a TTL that is no number does not count as none', async () => {
  await page.node.ask('HSET', 'h', 'other', 1);
  await page.edit('h');
  await fill({ Field: 'f', Value: 'new' });
  await page.browser.eval(`document.querySelector(${JSON.stringify(OPTIONAL_TTL)}).focus()`);
  await page.browser.send('Input.insertText', { text: '5e' });
  expect(await page.answerTo('#add')).toContain('A TTL must be a whole number');
  await page.browser.type(OPTIONAL_TTL, '5000');
  expect(await page.answerTo('#add')).toBe('Written.');
  expect(await page.node.ask('HTTL', 'h', 'FIELDS', 1, 'f')).toEqual([expect.closeTo(5000, -3)]);
});

test('a new key is checked before it is sent, and never replaces one', async () => {
  await page.node.ask('SET', 'taken', 'v');
  await page.visit('#keys');
  await page.browser.click('#new');
  await page.browser.type('#type', 'zset');
  await fill({ Name: 'taken', Member: 'ada', Score: 'many' });
  expect(await page.answerTo('#make')).toContain('A score must be a number');
  await fill({ Score: '1.5' });
  expect(await page.answerTo('#make')).toBe('The key taken already exists. Nothing was written.');
  await fill({ Name: 'free' });
  await page.browser.type(OPTIONAL_TTL, '5000');
  await page.pictures('new-key');
  expect(await page.answerTo('#make')).toBe('Written.');
  expect(await page.node.ask('ZSCORE', 'free', 'ada')).toBe('1.5');
  expect(await page.node.ask('TTL', 'free')).toBeGreaterThan(0);
});

test('a change to a key that another client has deleted says that there is no such key', async () => {
  await page.node.ask('RPUSH', 'k', 'v');
  await page.edit('k');
  await page.browser.type(ELEMENT, 'more');
  await page.node.ask('DEL', 'k');
  await page.browser.type(KEY_TTL, '100');
  expect(await page.answerTo('.edit button', 'Expire')).toContain('no such key');
  expect(await page.answerTo('#add')).toContain('no such key');
  await page.browser.sees('no longer exists', '#facts');
  expect(await page.node.ask('EXISTS', 'k')).toBe(0);
});

test.each([
  ['hash', ['HSET', 'k', 'f', 'v'], { Field: 'new' }],
  ['set', ['SADD', 'k', 'm'], { Member: 'new' }],
  ['sorted set', ['ZADD', 'k', '1', 'm'], { Member: 'new', Score: '2' }],
])('a new row does not make a deleted %s again', async (_, command, fields) => {
  await page.node.ask(...command);
  await page.edit('k');
  await fill(fields);
  await page.node.ask('DEL', 'k');
  expect(await page.answerTo('#add')).toContain('no such key');
  expect(await page.node.ask('EXISTS', 'k')).toBe(0);
});

test("a string's Write says that it has written, although the connection broke in place of the reply", async () => {
  await page.node.ask('SET', 'k', 'old');
  const proxy = await editByProxy('k');
  await page.browser.type('#content textarea', 'new');
  proxy.cutReplyTo(/"SET"/);
  expect(await page.answerTo('#save')).toBe('Written.');
  expect([proxy.lostReplies, await page.node.ask('GET', 'k')]).toEqual([1, 'new']);
});

test('a write without any reply is called unknown, and counts once if the user repeats it', async () => {
  await page.node.ask('RPUSH', 'l', 'first');
  const proxy = await editByProxy('l');
  await page.browser.type(ELEMENT, 'second');
  proxy.cutReplyTo(/"second"|"PTTL"/, Infinity);
  expect(await page.answerTo('#add')).toMatch(/^The outcome is unknown.* Press the same button again/);
  await page.browser.sees('does not answer', '#facts');
  proxy.cutReplyTo(/"second"/, 0);
  expect(await page.answerTo('#add')).toBe(
    'Added at the end. If your earlier attempt did that, the key may have changed since.',
  );
  expect(await page.node.ask('LRANGE', 'l', 0, -1)).toEqual(['first', 'second']);
  await page.browser.type(ELEMENT, 'second');
  await page.answerTo('#add');
  expect(await page.node.ask('LLEN', 'l'), 'a later write of the same is another one').toBe(3);
});

test('after another write, an unknown Add still counts once, and an unknown Expire runs anew', async () => {
  await page.node.ask('RPUSH', 'l', 'first');
  const proxy = await editByProxy('l');
  await page.browser.type(ELEMENT, 'second');
  await page.browser.type(KEY_TTL, '9000');
  proxy.cutReplyTo(/"id":/, Infinity);
  for (const button of ['#add', '#expire']) expect(await page.answerTo(button)).toContain('The outcome is unknown');
  proxy.cutReplyTo(/"id":/, 0);
  expect(await page.answerTo('#persist')).toBe('The TTL is removed.');
  expect(await page.answerTo('#expire')).toBe('The TTL is set.');
  await page.browser.click('#refresh-key');
  await page.browser.click('#confirm');
  await page.browser.sees('second', '#content td');
  await page.browser.type(ELEMENT, 'second');
  expect(await page.answerTo('#add')).toContain('Added at the end.');
  expect(await page.node.ask('LRANGE', 'l', 0, -1)).toEqual(['first', 'second']);
  expect(await page.node.ask('TTL', 'l')).toBeGreaterThan(0);
});

test('the command line asks before an administrative change, and before a flush', async () => {
  await page.node.ask('SET', 'k', 'v');
  await page.visit('#commands');
  await page.run('CONFIG SET slowlog-max-len 77');
  await page.browser.sees('CONFIG SET may change this node or the cluster.', 'dialog');
  await page.browser.click('#confirm');
  await page.browser.sees('OK', '.output pre');
  expect(await page.node.ask('CONFIG', 'GET', 'slowlog-max-len')).toEqual(['slowlog-max-len', '77']);
  await page.browser.click('#may-write');
  await page.run('FLUSHALL');
  await page.browser.click('dialog button', 'Cancel');
  await page.browser.sees('FLUSHALL\n(error) Cancelled', '.output');
  expect(await page.node.ask('EXISTS', 'k')).toBe(1);
});

test.each([
  ['1e400', 'A score must be a number.'],
  ['1e-400', 'value is not a valid float.'],
])('a score of %s is refused, and nothing is written', async (score, why) => {
  await page.node.ask('ZADD', 'z', 1, 'ada');
  await page.edit('z');
  await fill({ Member: 'bob', Score: score });
  expect(await page.answerTo('#add')).toBe(`${why} Nothing was written.`);
});

test('a write to a node that does not answer is not sent, and says so', async () => {
  await page.node.ask('RPUSH', 'l', 'first');
  const proxy = await editByProxy('l');
  await page.browser.type(ELEMENT, 'second');
  proxy.close();
  expect(await page.answerTo('#add')).toBe('This node does not answer. Nothing was written.');
});

test('the removal of the next element is no repetition of one whose outcome is unknown', async () => {
  await page.node.ask('RPUSH', 'l', 'a', 'b', 'c');
  const proxy = await editByProxy('l');
  proxy.cutReplyTo(/"id":/, Infinity);
  expect(await page.answerTo('[aria-label="Remove 0"]')).toContain('The outcome is unknown');
  proxy.cutReplyTo(/"id":/, 0);
  expect(await page.answerTo('[aria-label="Remove 0"]')).toBe(
    'The value has changed. Your earlier attempt may have been written.',
  );
  expect(await page.answerTo('[aria-label="Remove 0"]')).toBe('Removed.');
  expect(await page.node.ask('LRANGE', 'l', 0, -1)).toEqual(['c']);
});

test('a write whose login ends before its reply is called unknown', async () => {
  await page.visit('#commands');
  await page.browser.click('#may-write');
  await page.node.ask('CLIENT', 'PAUSE', 600_000, 'WRITE');
  onTestFinished(async () => void (await page.node.ask('CLIENT', 'UNPAUSE')));
  await page.run('INCR n');
  await page.browser.sees('No answer yet', '.output');
  await page.node.ask('CLIENT', 'KILL', 'USER', 'default');
  await page.browser.sees('The outcome of your last action is unknown', 'form.login');
});

test("a double click on a list's Add adds one element", async () => {
  await page.node.ask('RPUSH', 'l', 'first');
  await page.edit('l');
  await page.browser.type(ELEMENT, 'second');
  await page.browser.eval("((add) => (add.click(), add.click()))(document.querySelector('#add'))");
  await page.message();
  await page.browser.click('#edit', 'Done');
  await page.browser.sees('Edit', '#edit');
  expect(await page.node.ask('LRANGE', 'l', 0, -1)).toEqual(['first', 'second']);
});

test('a double click on Remove removes one row, also if the next row has moved up between the clicks', async () => {
  await page.node.ask('ZADD', 'z', 1, 'a', 1, 'b', 1, 'c');
  await page.edit('z');
  await page.mouse('#content td .danger', 1);
  await page.message();
  await page.mouse('#content td .danger', 2);
  await page.browser.click('#edit', 'Done');
  await page.browser.sees('Edit', '#edit');
  await page.idle();
  expect(await page.node.ask('ZCARD', 'z')).toBe(2);
});

test('the score of a member beyond the first page is set', async () => {
  await page.node.ask('EVAL', "for i = 1, 500 do redis.call('ZADD', KEYS[1], i, 'm' .. i) end", 1, 'z');
  await page.edit('z');
  await fill({ Member: 'm250', Score: '251.5' });
  expect(await page.answerTo('#add')).toBe('The score is set.');
  expect(await page.node.ask('ZSCORE', 'z', 'm250')).toBe('251.5');
});

test('a typed value stays when the TTL is set, and a typed name when the value is written', async () => {
  await page.node.ask('SET', 'k', 'old');
  await page.edit('k');
  await page.browser.type('#content textarea', 'typed');
  await page.browser.type('#new-name', 'later');
  await page.browser.type(KEY_TTL, '360000');
  expect(await page.answerTo('.edit button', 'Expire')).toBe('The TTL is set.');
  await page.browser.sees('TTL 4 days', '#key');
  expect(await page.typedIn('#content textarea')).toBe('typed');
  await page.pictures('string');
  expect(await page.answerTo('#save')).toBe('Written.');
  await page.browser.type('#content textarea', 'again');
  expect(await page.answerTo('#save')).toBe('Written.');
  expect([await page.node.ask('GET', 'k'), await page.typedIn('#new-name')]).toEqual(['again', 'later']);
  expect(await page.answerTo('#persist')).toBe('The TTL is removed.');
});

test.each([
  ['Done', '#edit'],
  ['History', '.history'],
  ['New key', '#new'],
  ['other', '.keys button'],
  ['Commands', 'nav a'],
])('a click on %s asks before it drops typed text', async (text, selector) => {
  await page.node.ask('MSET', 'k', 'old', 'other', 'v');
  await page.edit('k');
  await page.browser.type('#content textarea', 'typed');
  await page.browser.click(selector, text);
  await page.browser.click('dialog button', 'Cancel');
  await until('the address of the key', async () => (await page.browser.eval('location.hash')) === '#keys/0/k');
  await until('the question to close', async () => (await page.texts('dialog')).length === 0);
  expect(await page.typedIn('#content textarea')).toBe('typed');
  await page.browser.click(selector, text);
  await page.browser.click('#confirm');
  await until('the editor to close', async () => (await page.texts('#content textarea')).length === 0);
});

test('the question about typed text does not call a write unwritten that may have been made', async () => {
  await page.node.ask('RPUSH', 'l', 'first');
  const proxy = await editByProxy('l');
  const asksAbout = async (fate: string): Promise<void> => {
    await page.browser.click('#edit', 'Done');
    await page.browser.sees(fate, 'dialog');
    await page.browser.click('dialog button', 'Cancel');
    await until('the question to close', async () => (await page.browser.count('dialog')) === 0);
  };
  await page.browser.type(ELEMENT, 'second');
  await asksAbout('has not been written');
  await page.node.ask('CLIENT', 'PAUSE', 600_000, 'WRITE');
  onTestFinished(async () => void (await page.node.ask('CLIENT', 'UNPAUSE')));
  proxy.cutReplyTo(/"second"/, Infinity);
  await page.browser.click('#add');
  await asksAbout('its outcome is unknown');
  await page.node.ask('CLIENT', 'UNPAUSE');
  await page.message();
  await asksAbout('its outcome is unknown');
});

test('the address has the new name after Rename', async () => {
  await page.node.ask('SET', 'old', 'v');
  await page.edit('old');
  await page.browser.type('#new-name', 'new name');
  await page.browser.click('#rename');
  await page.browser.sees('new name', '#key h2');
  expect(await page.browser.eval('location.hash')).toBe('#keys/0/new%20name');
  await page.browser.sees('new name', '.keys [aria-current]');
});

test.each([
  ['without write commands', '+@read ~*'],
  ['without write access to keys', '+@all %R~*'],
])('a user %s is offered neither Edit nor New key', async (_, rules) => {
  await makeUser(page.node, 'reader', rules);
  await page.node.ask('SET', 'k', 'shown');
  await page.visit('#keys/0/k', { user: 'reader' });
  await page.browser.sees('shown', '#content');
  expect(await page.texts('#edit, #new')).toEqual([]);
});

test('a user is offered the keys and the actions that its rules allow, and needs no right to ids', async () => {
  await makeUser(page.node, 'app', '+@read -dump +set +expire ~own:* %R~*');
  await page.node.ask('MSET', 'own:1', 'old', 'foreign', 'theirs');
  await page.edit('own:1', { user: 'app' });
  await page.browser.sees('Write', '#key');
  expect(await page.texts('#key button')).toEqual(['Refresh', 'Copy link', 'Done', 'Expire', 'Write']);
  await page.browser.type('#content textarea', 'new');
  expect(await page.answerTo('#save')).toBe('Written.');
  await page.browser.click('.keys button', 'foreign');
  await page.browser.sees('theirs', '#content');
  expect(await page.texts('#edit')).toEqual([]);
  await page.browser.click('#new');
  await page.browser.sees('New key', '.value');
  expect(await page.browser.eval("document.querySelector('#type').textContent")).toBe('string');
});

test('a row of a key that is written all the time can be changed after a question', async () => {
  await page.node.ask('ZADD', 'z', 1, 'ada', 2, 'bob');
  await page.edit('z');
  // Real writers win each race only most of the time, so the page gets the node's answer for that case.
  await page.browser.eval(`(() => {
    const real = window.fetch;
    window.fetch = async (url, options) =>
      url.endsWith('/write') && options.body.includes('"seen"') ? Response.json({ outcome: 'busy' }) : real(url, options);
  })()`);
  await page.browser.click('[aria-label="Edit ada"]');
  await page.browser.type('td input', '7');
  await page.browser.click('#save');
  await page.browser.sees('Write without a check?', 'dialog');
  expect(await page.node.ask('ZSCORE', 'z', 'ada')).toBe('1');
  expect(await page.answerTo('#confirm')).toBe('The score is set.');
  expect(await page.node.ask('ZSCORE', 'z', 'ada')).toBe('7');
});

test('a shard takes the same writes, and explains why a name in another slot is refused', async () => {
  const node = (await startShards({ nodes: [1, 1], nodeDirectives: withConsole })).shard(0).node(0);
  const key = keyOfShard(0, 2, 'list');
  await node.ask('RPUSH', key, 'a', 'b');
  await page.edit(key, { url: consoleOf(node) });
  expect(await page.answerTo('[aria-label="Remove 0"]')).toBe('Removed.');
  await page.browser.type(ELEMENT, 'c');
  await page.answerTo('#add');
  await page.browser.type('#new-name', keyOfShard(1, 2, 'far'));
  expect(await page.answerTo('#rename')).toContain('the same slot');
  await page.browser.type('#new-name', `{${key}}2`);
  expect(await page.answerTo('#rename')).toBe('Renamed.');
  expect(await node.ask('LRANGE', `{${key}}2`, 0, -1)).toEqual(['b', 'c']);
});
