// The console in a real browser: nothing outlives a login, and a user is offered only what it may do.
import { expect, onTestFinished, test } from 'vitest';
import { sharedCluster } from '../e2e/lib/cluster.ts';
import { ASSERTS_DURATIONS } from '../lib/tiers.ts';
import { patiently } from './lib/browser.ts';
import { consoleOf, ConsoleTab, makeUser, PASSWORD, withConsole } from './lib/console-tab.ts';

const cluster = sharedCluster({ ownStores: true, nodeDirectives: withConsole });
const tab = new ConsoleTab();

const READER = '+@read ~*';
/** Rules of a user who may see every page, and change nothing. */
const OBSERVER = `${READER} +info +holdfast|status +holdfast|members +holdfast|snapshots +client|list +config|get +acl|users +acl|getuser`;

/** Opens a page of the leader's console as a new user. */
async function open(page: string, user: string, rules?: string) {
  const leader = await cluster().leader();
  await makeUser(leader, user, rules);
  await tab.open(`${consoleOf(leader)}#${page}`, user);
  return leader;
}

async function changeUser(user: string): Promise<void> {
  await tab.browser.click('.leave');
  await tab.logIn(user);
}

test("the next user of a tab gets none of the earlier user's commands", async () => {
  await makeUser(await open('commands', 'ada'), 'bob', READER);
  await tab.run('ECHO hunter2');
  await tab.browser.sees('hunter2', '.output pre');
  const recalled = async (): Promise<string> => {
    await tab.browser.eval("document.querySelector('#command').focus()");
    await tab.browser.press('ArrowUp');
    return tab.browser.eval("document.querySelector('#command').value");
  };
  expect(await recalled()).toBe('ECHO hunter2');
  await changeUser('bob');
  expect(await recalled()).toBe('');
  expect(await tab.browser.sees('Command line')).not.toContain('hunter2');
});

test("the next user sees none of the earlier user's member cards", async () => {
  await makeUser(await open('overview', 'ada'), 'bob', READER);
  await tab.browser.sees('leads', '.nodes');
  await changeUser('bob');
  await tab.browser.sees('Your user may not', '.nodes');
  expect(await tab.browser.count('.node')).toBe(0);
});

test("a logout takes the key's name out of the address", async () => {
  await open('keys/0/private', 'ada');
  await tab.browser.click('.leave');
  await tab.browser.sees('Log in', 'form.login');
  expect(await tab.browser.eval('location.hash')).toBe('#keys');
});

test("after a reader's login, an administrator sees a dead member at once", async () => {
  await makeUser(await open('overview', 'ada'), 'bob', READER);
  await tab.browser.sees('Healthy', '.health');
  await changeUser('bob');
  await tab.browser.sees('Logged in to', '.health');
  const [dead] = await cluster().followers();
  await dead!.kill9();
  const startMs = performance.now();
  await changeUser('ada');
  await tab.browser.sees('does not answer', '.nodes');
  if (ASSERTS_DURATIONS) expect(performance.now() - startMs).toBeLessThan(30_000);
});

test('a tab drops its state once another tab has logged in as another user', async () => {
  await makeUser(await open('commands', 'ada'), 'bob', READER);
  await tab.run('ECHO hunter2');
  await tab.browser.sees('hunter2', '.output pre');
  // Tabs share only the cookie, so this is all that one notices of another.
  const body = JSON.stringify({ user: 'bob', password: PASSWORD });
  await tab.browser.eval(
    `void fetch('/console/login', { method: 'POST', headers: { 'content-type': 'application/json' }, body: '${body}' })`,
  );
  await tab.browser.sees('bob', '.who');
  expect(await tab.browser.sees('Command line')).not.toContain('hunter2');
});

test('a logout without a network says that it failed, and can be repeated', async () => {
  const leader = await open('overview', 'ada');
  const setOffline = (offline: boolean) =>
    tab.browser.send('Network.emulateNetworkConditions', {
      offline,
      latency: 0,
      downloadThroughput: -1,
      uploadThroughput: -1,
    });
  await tab.browser.send('Network.enable');
  onTestFinished(async () => void (await setOffline(false)));
  await setOffline(true);
  await tab.browser.click('.leave');
  await tab.browser.sees('The logout failed.');
  expect(await tab.browser.count('form.login')).toBe(0);
  await tab.picture('logout-failed');
  await setOffline(false);
  await tab.browser.click('.leave');
  await tab.browser.sees('Log in', 'form.login');
  await tab.browser.go(`${consoleOf(leader)}?again`);
  await tab.browser.sees('Log in', 'form.login');
});

test('a reader is offered only the pages that it can use, and its visit leaves no refusal in ACL LOG', async () => {
  await (await cluster().leader()).ask('ACL', 'LOG', 'RESET');
  const leader = await open('overview', 'bob', READER);
  await tab.browser.sees('Your user may not', '.nodes');
  expect(await tab.texts('nav a')).toEqual(['Overview', 'Keys', 'Indexes', 'Commands', 'Hot & slow']);
  await tab.picture('reader');
  await tab.browser.click('nav a', 'Hot & slow');
  await tab.browser.sees('Biggest keys');
  expect(await tab.texts('main button')).toEqual(['Look']);
  await tab.browser.click('nav a', 'Commands');
  await tab.run('DBSIZE');
  await tab.browser.sees('(integer) 0', '.output');
  expect(await tab.browser.count('#may-write')).toBe(0);
  expect(await leader.ask('ACL', 'LOG')).toEqual([]);
});

test.each([
  ['clients', 'holdfast-console', ['Refresh']],
  ['users', 'default', ['Refresh']],
  ['members', 'follows', []],
  ['snapshots', 'Not known|second|About', ['Refresh', 'Copy']],
  ['settings', 'maxmemory-policy', ['Refresh']],
])('the page %s offers no change to a user who may only look', async (page, loaded, buttons) => {
  await open(page, 'olga', OBSERVER);
  await patiently('its content', async () => new RegExp(loaded).test((await tab.texts('main')).join()));
  expect(await tab.texts('main button')).toEqual(buttons);
});

test("the offers follow a change of the user's rights", async () => {
  const leader = await open('clients', 'olga', OBSERVER);
  await tab.browser.sees('holdfast-console', 'td');
  expect(await tab.browser.count('td button')).toBe(0);
  await leader.ask('ACL', 'SETUSER', 'olga', '+client|kill');
  await tab.browser.sees('Kill', 'td button');
});
