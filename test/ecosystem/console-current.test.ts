// The console in a real browser: what it shows is current or says that it is not, and a command runs once and gets a
// reply.
import { expect, onTestFinished, test } from 'vitest';
import { sharedCluster, startCluster } from '../e2e/lib/cluster.ts';
import type { TestNode } from '../e2e/lib/node-process.ts';
import { patiently } from './lib/browser.ts';
import { ConsoleProxy } from './lib/console-proxy.ts';
import { consoleOf, ConsoleTab, httpPortOf, makeUser, withConsole } from './lib/console-tab.ts';

// Protected mode would refuse all that comes through a proxy.
const cluster = sharedCluster({ ownStores: true, directives: ['--protected-mode', 'no'], nodeDirectives: withConsole });
const tab = new ConsoleTab();

async function open(page: string, node?: TestNode): Promise<TestNode> {
  const own = node ?? (await cluster().leader());
  await makeUser(own, 'ada');
  await tab.open(`${consoleOf(own)}#${page}`, 'ada');
  return own;
}

async function openByProxy(page: string): Promise<{ leader: TestNode; proxy: ConsoleProxy }> {
  const leader = await cluster().leader();
  const proxy = await ConsoleProxy.start(httpPortOf(leader));
  onTestFinished(() => proxy.close());
  await makeUser(leader, 'ada');
  await tab.open(`${proxy.url}#${page}`, 'ada');
  return { leader, proxy };
}

/** Stops a node by SIGSTOP, and returns a function that lets it continue. */
function freeze(node: TestNode): () => void {
  const thaw = (): void => node.running.kill('SIGCONT');
  node.running.kill('SIGSTOP');
  onTestFinished(thaw);
  return thaw;
}

test.each(['cut', 'bad-gateway', 'resend'] as const)('a write whose reply is lost counts once: %s', async (loss) => {
  const { leader, proxy } = await openByProxy('commands');
  proxy.cutReplyTo(/INCRBY/, 1, loss);
  await tab.browser.click('#may-write');
  await tab.run('INCRBY balance 100');
  expect(await tab.browser.sees('(integer)', '.output pre')).toBe('(integer) 100');
  expect([await leader.ask('GET', 'balance'), proxy.lostReplies]).toEqual(['100', 1]);
});

test('a write that never gets its reply has an unknown outcome, and counts once', async () => {
  const { leader, proxy } = await openByProxy('commands');
  proxy.cutReplyTo(/INCRBY/, Infinity);
  await tab.browser.click('#may-write');
  await tab.run('INCRBY balance 100');
  await tab.browser.sees('The outcome is unknown', '.output');
  expect(await leader.ask('GET', 'balance')).toBe('100');
});

test('a connection is killed once, and the page reports the first reply', async () => {
  const { leader, proxy } = await openByProxy('overview');
  const victim = await leader.connect();
  onTestFinished(() => victim.close());
  await victim.ask('CLIENT', 'SETNAME', 'victim');
  await tab.browser.click('nav a', 'Clients');
  await tab.browser.sees('victim', 'td');
  await tab.browser.type('input[type=search]', 'victim');
  await leader.ask('CONFIG', 'RESETSTAT');
  proxy.cutReplyTo(/KILL/, 1, 'resend');
  await tab.browser.click('td button', 'Kill');
  await tab.browser.click('#confirm');
  await tab.browser.sees('Ended.', '.toast');
  expect((await leader.info('commandstats')).get('cmdstat_client|kill')).toMatch(/^calls=1,/);
});

test('the page says within five seconds that its node has stopped', { tags: ['timed'] }, async () => {
  const node = await open('overview', (await cluster().followers())[0]);
  await tab.browser.sees('Healthy', '.health');
  const [thaw, startMs] = [freeze(node), performance.now()];
  await tab.browser.sees(`${node.name} has not answered`, '.banner');
  expect(performance.now() - startMs).toBeLessThan(5000);
  expect(await tab.texts('.health')).toEqual([]);
  await tab.picture('stopped');
  thaw();
  await patiently('the health', async () => (await tab.texts('.health, .banner')).join().startsWith('Healthy'));
});

test('a command to a stopped node says that it has no answer, and gets its reply later', async () => {
  const node = await open('commands', (await cluster().followers())[0]);
  const thaw = freeze(node);
  await tab.run('ECHO late');
  await tab.browser.sees('ECHO late\nNo answer yet', '.output');
  await tab.picture('no-answer');
  await tab.browser.click('nav a', 'Overview');
  await tab.browser.sees('Overview', 'nav a[aria-current]');
  thaw();
  await tab.browser.click('nav a', 'Commands');
  await tab.browser.sees('ECHO late\nlate', '.output');
});

test("the health is not shown as current while the user's own command holds up the status", async () => {
  const leader = await open('commands');
  await tab.browser.sees('Healthy', '.health');
  await tab.browser.click('#may-write');
  await leader.ask('CLIENT', 'PAUSE', 600_000, 'WRITE');
  onTestFinished(async () => void (await leader.ask('CLIENT', 'UNPAUSE')));
  await tab.run('SET held 1');
  await tab.browser.sees('has not reported its state', '.banner');
  expect(await tab.texts('.health')).toEqual([]);
});

test.each(['6 hours', 'Day', 'Week'])("the overview's figures stay current in the range %s", async (range) => {
  const leader = await open('overview');
  await tab.browser.sees('\n0\nkeys', '.tiles');
  await tab.browser.click('.choice button', range);
  await tab.browser.sees(range, '[aria-pressed=true]');
  await leader.ask('MSET', 'a', 1, 'b', 2, 'c', 3);
  await tab.browser.sees('\n3\nkeys', '.tiles');
});

test('under "All nodes" the figures are those of all nodes, and name a missing one', async () => {
  const leader = await open('overview');
  const [other] = await cluster().followers();
  const clients = await Promise.all(Array.from({ length: 40 }, () => other!.connect()));
  onTestFinished(() => clients.forEach((client) => client.close()));
  const shownClients = async (): Promise<number> => Number(/(\d+)\nclients/.exec((await tab.texts('.tiles'))[0]!)![1]);
  await tab.browser.click('.choice button', 'All nodes');
  await patiently("the other node's clients", async () => (await shownClients()) > clients.length);
  await tab.browser.sees('Now, on n1, n2, n3.', '#figures');
  await tab.picture('all-nodes');
  await other!.kill9();
  await tab.browser.sees(`Missing: ${other!.name}`, '#figures');
  expect(await shownClients()).toBeLessThan(clients.length);
  await tab.browser.click('.choice button', 'This node');
  await tab.browser.sees(`Now, on ${leader.name}.`, '#figures');
});

test('during an election, no alert asks for the majority that is up', async () => {
  // After the leader's end, n3 gives no vote for a minute. That holds n2 in its election while the page looks.
  const timeoutsMs = ['3000', '3000', '60000'];
  const electing = await startCluster({
    directives: ['--uncertain-after-ms', '60000'],
    nodeDirectives: (place, port) => [...withConsole(place, port), '--election-timeout-ms', timeoutsMs[place]!],
  });
  await electing.lead(electing.node(0));
  await tab.browser.go(consoleOf(electing.node(1)));
  await tab.browser.click('form.login button');
  await tab.browser.sees('n1 leads', '.health');
  await electing.node(0).kill9();
  await tab.browser.sees('n2 knows no leader, so its writes wait. An election takes a few seconds', '.alerts');
  await tab.picture('election');
});

test('SELECT of a database that does not exist fails, and keeps the chosen one', async () => {
  await open('commands');
  await tab.run('SELECT 3');
  await tab.browser.sees('OK', '.output pre');
  await tab.run('SELECT 99');
  await tab.browser.sees('DB index is out of range', '.output');
  await tab.run('CLIENT INFO');
  await tab.browser.sees(' db=3 ', '.output');
});

test('a database that is no number does not count as database 0', async () => {
  await open('commands');
  await tab.browser.type('[aria-label=Database]', '');
  await tab.run('DBSIZE');
  await tab.browser.sees('A database must be a whole number', '.output');
});

test('XREAD runs without BLOCK, and is refused with it', async () => {
  await (await open('commands')).ask('XADD', 'events', '1-1', 'kind', 'signup');
  await tab.run('XREAD STREAMS events 0');
  await tab.browser.sees('signup', '.output');
  await tab.run('XREAD BLOCK 0 STREAMS events $');
  await tab.browser.sees('XREAD needs a connection of its own', '.output');
});

/** Focuses the last selected element, waits until a refresh has replaced it, and tells whether the new last one has the focus. */
async function keepsFocus(selector: string, refresh = (): Promise<void> => Promise.resolve()): Promise<boolean> {
  const last = `[...document.querySelectorAll(${JSON.stringify(selector)})].at(-1)`;
  await patiently(selector, () =>
    tab.browser.eval<boolean>(`(window.before = ${last})?.focus(), window.before !== undefined`),
  );
  await refresh();
  await patiently('a refresh', () => tab.browser.eval<boolean>('!window.before.isConnected'));
  return tab.browser.eval(`document.activeElement === ${last}`);
}

test.each([
  ['members', 'td button'],
  ['overview', 'a.node'],
])("the page %s keeps the keyboard's focus across a refresh", async (page, selector) => {
  await open(page);
  expect(await keepsFocus(selector)).toBe(true);
});

test("the focus returns from a dialog to its button, and never moves to another row's", async () => {
  await open('members');
  const row = "document.activeElement.closest('tr')?.firstChild.innerText";
  await keepsFocus('td button');
  const member = await tab.browser.eval<string>(row);
  await tab.browser.eval('window.before = document.activeElement');
  await tab.browser.press('Enter');
  await tab.browser.sees(`Remove ${member}?`, 'dialog');
  await patiently('a refresh behind it', () => tab.browser.eval<boolean>('!window.before.isConnected'));
  await tab.browser.press('Escape');
  await patiently('the focus', async () => (await tab.browser.eval(row)) === member);

  await makeUser(await cluster().leader(), 'gone');
  await makeUser(await cluster().leader(), 'stays');
  await tab.browser.click('nav a', 'Users');
  await keepsFocus('[aria-label="Delete gone"]', async () => {
    await (await cluster().leader()).ask('ACL', 'DELUSER', 'gone');
    await tab.browser.click('main button', 'Refresh');
  });
  expect(await tab.browser.eval('document.activeElement.localName')).toBe('body');
});

test.each(['clients', 'users', 'settings', 'activity', 'indexes'])(
  'the page %s says when it was read',
  async (page) => {
    await open(page);
    await tab.browser.sees('as of ', '.read-at');
  },
);

test('every page fits a phone', async () => {
  const leader = await open('overview');
  await leader.ask('SET', `long:${'name'.repeat(40)}`, 'value');
  await leader.ask('FT.CREATE', 'people', 'PREFIX', 1, 'person:', 'SCHEMA', 'name', 'TEXT');
  await leader.save();
  const loaded = {
    Overview: 'commands / s',
    Keys: 'long:',
    Indexes: 'ready',
    Commands: 'Replies appear here',
    'Hot & slow': 'as of',
    Clients: 'holdfast-console',
    Users: 'default',
    Members: 'follows',
    Snapshots: 'as of',
    Settings: 'maxmemory-policy',
  };
  expect(await tab.texts('nav a')).toEqual(Object.keys(loaded));
  for (const width of [320, 390]) {
    await tab.browser.resize(width, 844);
    for (const [page, text] of Object.entries(loaded)) {
      await tab.browser.click('nav a', page);
      await tab.browser.sees(page, 'nav a[aria-current]');
      await tab.browser.sees(text, 'main');
      await tab.picture(`phone-${width}-${page}`);
      expect(await tab.browser.eval('document.documentElement.scrollWidth'), `${page} at ${width} px`).toBe(width);
    }
  }
});
