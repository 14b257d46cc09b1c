// The console in a real browser, on three nodes: its main paths as an operator walks them, and a leader that is killed
// under it. With PICTURES=DIR it leaves a picture of each page there, for people to look at.
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { HTTP_PORT_OFFSET } from '../../src/cli/embedded/free-ports.ts';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { startCluster, tempDir } from '../e2e/lib/cluster.ts';
import { runHoldfast, type TestNode } from '../e2e/lib/node-process.ts';
import { until } from '../e2e/lib/until.ts';
import { Browser, browserMissing } from './lib/browser.ts';

const EVIL = '<img src=x onerror="document.title=1">';

/**
 * Long names and long lists, text of several bytes a character, and what can be done with a key beside changing its
 * value.
 */
async function browseKeys(browser: Browser, node: TestNode, page: string): Promise<void> {
  const long = `t:hello:${'x'.repeat(200)}`;
  // Arguments go out a byte a character.
  await node.ask('SET', long, Buffer.from(`a${'€'.repeat(20_000)}`).toString('latin1'));
  const far = Array.from({ length: 45 }, (_, i) => `far:${i}`);
  await node.ask('MSET', ...far.flatMap((key) => [key, 'here'])); // 45 keys
  await browser.go(`${page}?keys#keys`);
  await browser.type('.search input', 'hello');
  await browser.click('.search button');
  await browser.click('.keys button', long);
  expect(await browser.sees('a€€', '#content pre')).not.toContain('\\x');
  expect(
    await browser.eval<number>(
      "document.querySelector('.keys').scrollWidth - document.querySelector('.found').clientWidth",
    ),
  ).toBeLessThanOrEqual(0);
  await browser.type('.search input', 'far:');
  await browser.click('.search button');
  await until(
    'all of them',
    async () => (await browser.eval<number>("document.querySelectorAll('.keys li').length")) === far.length,
  );
  await browser.eval(
    "(() => { const last = document.querySelector('.keys li:last-child button'); last.scrollIntoView(); last.click(); })()",
  );
  await browser.sees('here', '#content pre');
  expect(
    await browser.eval<boolean>(
      "(({ top, bottom }) => top >= 0 && bottom <= innerHeight)(document.querySelector('#content pre').getBoundingClientRect())",
    ),
  ).toBe(true);
  await node.ask('DEL', long, ...far); // 45 keys

  await browser.click('#new');
  await browser.type('#name', 'made');
  await browser.type('#type', 'hash');
  await browser.type('.value input[placeholder=Field]', 'name');
  await browser.type('.value input[placeholder=Value]', 'Ada');
  await browser.click('#make');
  await browser.sees('Ada', '#content td');
  await browser.click('#edit');
  await browser.type('#new-name', 'renamed');
  await browser.click('#rename');
  await until('the new name', async () => (await node.ask('HGET', 'renamed', 'name')) === 'Ada');
  await node.ask('HEXPIRE', 'renamed', 360_000, 'FIELDS', 1, 'name');
  await browser.go(`${page}?link#keys/0/renamed`);
  await browser.sees('4 days', '#content td');
  await node.ask('SET', 'document', '{"a":[1]}');
  await browser.go(`${page}?json#keys/0/document`);
  await browser.sees('  "a": [\n    1\n  ]', '#content pre');
  await node.ask('XGROUP', 'CREATE', 'events', 'billing', '$', 'MKSTREAM');
  await browser.go(`${page}?groups#keys/0/events`);
  await browser.sees('billing', '#key');
  await node.ask('BF.ADD', 'seen', 'ann');
  await browser.go(`${page}?filter#keys/0/seen`);
  await browser.sees('1 item', '#key');
  await browser.sees('Sub-filters', '#content');
  await browser.type('#item', 'ann');
  await browser.click('#check-item');
  await browser.sees('probably added', '#content');
  await node.ask('DEL', 'renamed', 'document', 'events', 'seen');
}

/** A deleted key is found by its name, and comes back. */
async function bringBack(
  browser: Browser,
  node: TestNode,
  page: string,
  picture: (name: string) => Promise<void>,
): Promise<void> {
  await node.ask('HSET', 'order:7', 'state', 'paid');
  await node.ask('EVAL', "return redis.call('DEL', KEYS[1])", 1, 'order:7');
  await browser.go(`${page}?past#keys`);
  await browser.type('.search input', 'order:7');
  await browser.click('.search button');
  await browser.click('.note .history');
  expect(await browser.sees('DEL order:7 (EVAL)', '#changes')).toMatch(/gone\s+default[^]*HSET order:7 state paid/);
  await picture('history');
  await browser.click('#changes button', 'Bring back');
  await browser.sees('Bring this key back?', 'dialog');
  await browser.click('#confirm');
  await browser.sees('paid', '#content td');
  expect(await node.ask('HGET', 'order:7', 'state')).toBe('paid');
  await node.ask('DEL', 'order:7');
}

/** The slow log has the command of another node's client, and none of the console's. */
async function slowCommands(browser: Browser, own: TestNode, other: TestNode): Promise<void> {
  for (const node of [own, other]) await node.ask('CONFIG', 'SET', 'slowlog-log-slower-than', 0);
  await other.ask('ECHO', EVIL);
  await other.ask('CONFIG', 'SET', 'slowlog-log-slower-than', 10_000);
  await browser.click('nav a', 'Hot & slow');
  const shown = await until("the other node's command", async () => {
    await browser.click('.card:has(#slow) button', 'Refresh');
    const text = await browser.sees('CONFIG SET', '#slow');
    return text.includes(`ECHO ${EVIL}`) && text;
  });
  expect(shown).toContain(other.name);
  expect(shown).not.toContain('holdfast-console');
  await own.ask('CONFIG', 'SET', 'slowlog-log-slower-than', 10_000);
}

/** Commands as one types them, who is connected, and who may do what. */
async function administer(
  browser: Browser,
  node: TestNode,
  picture: (name: string) => Promise<void>,
  logIn: (password: string, user?: string) => Promise<void>,
): Promise<void> {
  await browser.click('nav a', 'Commands');
  await browser.type('#command', 'hge');
  await browser.click('.proposals button', 'HGETALL');
  await browser.type('#command', 'SET typed "a b"');
  await browser.click('#run');
  await browser.sees('Tick "allow writes"', '.output');
  expect(await node.ask('EXISTS', 'typed')).toBe(0);
  await browser.click('#may-write');
  await browser.type('#command', 'SET typed "a b"');
  await browser.click('#run');
  await until('the write', async () => (await node.ask('GET', 'typed')) === 'a b');
  await picture('commands');
  await node.ask('DEL', 'typed');

  await node.ask('ACL', 'SETUSER', 'eve', 'on', '>old', '>older');
  await browser.click('nav a', 'Users');
  await browser.sees('with 2 passwords', 'td');
  await browser.type('#user-name', 'eve');
  await browser.type('#user-password', 'secret');
  await browser.type('#user-rules', 'on ~* +@all');
  await browser.click('#set-user');
  await browser.sees('eve is changed');
  await browser.sees('with 1 password', 'td');
  await picture('users');
  const eve = await node.connect();
  await expect(eve.ask('AUTH', 'eve', 'old')).rejects.toThrow('WRONGPASS');
  await eve.ask('AUTH', 'eve', 'secret');
  await eve.ask('CLIENT', 'SETNAME', 'short-lived');
  await browser.click('nav a', 'Clients');
  await browser.sees('short-lived', 'td');
  await picture('clients');
  await browser.type('input[type=search]', 'short-lived');
  await browser.click('td button', 'Kill');
  await browser.click('#confirm');
  await until('the connection to end', async () => !String(await node.ask('CLIENT', 'LIST')).includes('short-lived'));
  // What a user may not see is said where it would stand, and not asked for every two seconds.
  await node.ask('ACL', 'SETUSER', 'eve', '-client|list');
  await browser.click('.leave');
  await logIn('secret', 'eve');
  await browser.sees('Your user may not do this (client|list)', 'main');
  await node.ask('ACL', 'DELUSER', 'eve');
  await browser.sees('Log in again.');
  await logIn('secret');
}

test.skipIf(browserMissing !== undefined)(
  `an operator finds everything, also when the leader is killed${browserMissing === undefined ? '' : ` (${browserMissing})`}`,
  async () => {
    const store = tempDir();
    onTestFinished(() => removeWhole(store));
    const cluster = await startCluster({
      directives: ['--object-store', store, '--archive-interval-seconds', '1'],
      nodeDirectives: (_, port) => ['--http-port', String(port + HTTP_PORT_OFFSET)],
    });
    const leader = await cluster.leader();
    await leader.ask('ACL', 'SETUSER', 'ada', 'on', '>secret', '+@all', '~*', '&*');
    await leader.ask('HSET', EVIL, 'field', EVIL);
    await leader.ask('SET', 'greeting', 'hello\r\nyou');
    const browser = await Browser.open();
    onTestFinished(() => browser.close());
    const picture = async (name: string): Promise<void> => {
      const dir = process.env['PICTURES'];
      if (dir !== undefined) await browser.picture(path.join(dir, `${name}.png`));
    };
    const logIn = async (password: string, user = 'ada'): Promise<void> => {
      await browser.type('input[name=user]', user);
      await browser.type('input[name=password]', password);
      await browser.click('form.login button');
    };

    await browser.go(`http://127.0.0.1:${leader.port + HTTP_PORT_OFFSET}/`);
    await logIn('wrong');
    await browser.sees('Wrong user or password.');
    await picture('login');
    await logIn('secret');
    await browser.sees(`Healthy, ${leader.name} leads`);
    expect(await browser.sees('leads · this node', '.nodes')).toMatch(/n1[^]*n2[^]*n3/);
    await browser.sees('commands / s', '.tiles');
    expect(await until('charts', () => browser.eval<number>("document.querySelectorAll('.chart canvas').length"))).toBe(
      8,
    );
    await picture('overview');
    const axisOf = (times: readonly number[]): Promise<number[]> =>
      browser.eval(`import(new URL('charts.js', document.querySelector('script[type=module]').src)).then(async ({ Chart }) => {
        const chart = new Chart({ title: '', text: String, lines: [{ label: '', colour: 'one' }] });
        document.body.append(chart.node);
        chart.show(${JSON.stringify(times)}, 900, () => ${JSON.stringify(times)});
        // uPlot sets its scales in a microtask.
        await null;
        const { min, max } = chart.plot.scales.x;
        chart.close();
        chart.node.remove();
        return [min, max];
      })`);
    expect(await axisOf([5000]), 'a single sample ends the chosen range').toEqual([4100, 5000]);
    expect(await axisOf([5000, 5060])).toEqual([5000, 5060]);
    await browser.click('.choice button', 'All nodes');
    await until('a value of each node', () =>
      browser.eval<boolean>(
        "[...document.querySelectorAll('.chart:last-child .legend span')].filter((one) => /^n[123] \\d/.test(one.innerText)).length === 3",
      ),
    );
    await picture('all-nodes');

    await browser.click('nav a', 'Keys');
    await browser.click('.keys button', EVIL);
    await browser.sees(EVIL, '#content td');
    await picture('keys');
    await browser.type('.search input', 'greeting');
    await browser.click('.search button');
    await until(
      'only that key',
      async () => (await browser.eval<number>("document.querySelectorAll('.keys li').length")) === 1,
    );
    await browser.click('.keys button', 'greeting');
    await browser.sees('hello', '#content pre');
    await browser.click('#edit');
    await browser.click('#save');
    await browser.sees('Written.', '.toast');
    expect(await leader.ask('GET', 'greeting')).toBe('hello\r\nyou');
    await leader.ask('SET', 'greeting', 'theirs');
    await browser.click('#save');
    await browser.sees('Another client has changed this', '.toast');
    expect(await leader.ask('GET', 'greeting')).toBe('theirs');
    await browser.click('#edit', 'Done');
    await browser.sees('theirs', '#content pre');
    await browser.click('#edit', 'Edit');
    await browser.type('#content textarea', 'good evening');
    await browser.click('#save');
    await until('the write', async () => (await leader.ask('GET', 'greeting')) === 'good evening');
    // A key that is shown stays one of its database, whichever is searched next.
    const other = await leader.connect();
    await Promise.all([other.send('SELECT', 3), other.send('SET', 'greeting', 'stays')]);
    await browser.eval(
      "(() => { const list = document.querySelector('select[aria-label=Database]'); list.append(new Option('3', '3')); list.value = '3'; list.dispatchEvent(new Event('change')); })()",
    );
    await browser.click('#delete');
    await browser.click('#confirm');
    await until('the key to go', async () => (await leader.ask('EXISTS', 'greeting')) === 0);
    expect(await other.send('GET', 'greeting')).toBe('stays');
    await other.send('DEL', 'greeting');

    await leader.ask('HSET', 'user', 'name', 'Ada');
    await browser.go(`http://127.0.0.1:${leader.port + HTTP_PORT_OFFSET}/?again#keys`);
    await browser.click('.keys button', 'user');
    await browser.click('#edit');
    // What can be edited was read after the click.
    await until('the table to be edited', () => browser.eval<boolean>("document.querySelector('#add') !== null"));
    await browser.sees('Ada', '#content td');
    await leader.ask('HSET', 'user', 'name', 'Grace');
    await browser.type('#content input[placeholder=Field]', 'name');
    await browser.type('#content input[placeholder=Value]', 'Eve');
    await browser.click('#add');
    await browser.sees('was changed by another client', '.toast');
    await browser.sees('Grace', '#content td');
    await browser.click('#add');
    await until('the field', async () => (await leader.ask('HGET', 'user', 'name')) === 'Eve');
    await leader.ask('DEL', 'user');

    await browseKeys(browser, leader, `http://127.0.0.1:${leader.port + HTTP_PORT_OFFSET}/`);
    // The console must understand both forms of replies.
    await leader.ask('CONFIG', 'SET', 'reply-forms', 'redis-7');
    await bringBack(browser, leader, `http://127.0.0.1:${leader.port + HTTP_PORT_OFFSET}/`, picture);
    await administer(browser, leader, picture, logIn);
    await leader.ask('MGET', 'a', 'b');
    await slowCommands(browser, leader, (await cluster.followers())[0]!);
    await until('commands over several slots', () =>
      browser.eval<boolean>("document.querySelector('#cross-slot').innerText.includes('MGET')"),
    );
    await browser.click('#scan');
    await browser.sees('Scan complete: 1 key in');
    await browser.click('#watch');
    await until('a key that is used', async () => {
      await leader.ask('INCR', 'visits');
      return browser.eval<boolean>("document.body.innerText.includes('visits')");
    });
    await picture('hot');

    await browser.click('nav a', 'Snapshots');
    await browser.click('#snapshot');
    await browser.sees('old', '.big');
    await browser.sees('every moment from', '#restorable');
    await browser.sees('replaying the log', '#restart');
    await browser.sees('Never', '#verification');
    await runHoldfast(['snapshot', 'verify', '--store', store, '--memory', '1mb']);
    await browser.sees('there is no room', '#verification');
    await browser.sees('The last verification of the backup failed', '.health');
    await picture('verification-failed');
    await runHoldfast(['snapshot', 'verify', '--store', store]);
    await browser.sees('Good', '#verification');
    await picture('snapshots');
    const command = (await browser.sees('--cluster', '#restore')).split(/[\s\\]+/).slice(1);
    command[command.indexOf('--dir') + 1] = path.join(cluster.dir, 'restored');
    await until(
      'the archive to reach that moment',
      async () => {
        const { exit, output } = await runHoldfast([...command.filter((arg) => arg !== ''), '--dry-run']);
        if (exit.code !== 0) throw new Error(output);
        return true;
      },
      { everyMs: 500 },
    );

    await browser.click('nav a', 'Settings');
    await browser.type('input[type=search]', 'slowlog-max-len');
    await browser.click('.directive button', 'Change');
    await browser.type('.directive input', '64');
    await browser.click('.directive button', 'Set');
    await until(
      'the directive',
      async () => String(await leader.ask('CONFIG', 'GET', 'slowlog-max-len')) === 'slowlog-max-len,64',
    );
    await picture('settings');

    await browser.click('nav a', 'Members');
    const [next] = await cluster.followers();
    await browser.click(`tr:has(td b) button`, 'Transfer');
    await browser.click('#confirm');
    await browser.sees('open the console of', 'main');
    expect((await cluster.leader()).name).not.toBe(leader.name);
    await cluster.lead(leader);
    await browser.sees('Add a member', 'main');
    await picture('members');

    await leader.kill9();
    await browser.sees(`${leader.name} has not answered for`, '.banner');
    await picture('killed');
    await browser.click('.banner a', next!.name);
    await logIn('secret');
    await browser.sees(`${leader.name} does not answer`, '.health');
    await browser.click('nav a', 'Overview');
    await browser.sees('leads', '.nodes');
    await browser.resize(390, 844);
    await picture('phone');
    expect(browser.complaints).toEqual([]);
  },
  900_000,
);
