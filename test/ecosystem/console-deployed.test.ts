// The console in a real browser, as it is deployed: behind a proxy that ends TLS, with an S3 store, and on a node that
// has run for a week.
import fs from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { historyFile } from '../../src/node/history-file.ts';
import { KEPT_SAMPLES } from '../../src/server/console/history.ts';
import { SAMPLE_FIELDS } from '../../src/server/console/samples.ts';
import { startCluster } from '../e2e/lib/cluster.ts';
import { ThrowawayCa } from '../lib/throwaway-ca.ts';
import { CREDENTIALS, makeBucket, startSwift, swiftMissing } from '../snapshots/stores/swift-server.ts';
import { patiently } from './lib/browser.ts';
import { ConsoleProxy } from './lib/console-proxy.ts';
import { consoleOf, ConsoleTab, httpPortOf, makeUser, withConsole } from './lib/console-tab.ts';

const tab = new ConsoleTab();
const SINGLE = { nodes: 1, ownStores: true, nodeDirectives: withConsole };

test('behind a proxy that ends TLS, a user logs in, writes and logs out', async () => {
  const node = (await startCluster({ ...SINGLE, directives: ['--requirepass', 'of-default'] })).node(0);
  await makeUser(node, 'ada');
  const ca = new ThrowawayCa();
  onTestFinished(() => ca.dispose());
  const { cert, key } = ca.sign('proxy');
  const proxy = await ConsoleProxy.start(httpPortOf(node), { cert: fs.readFileSync(cert), key: fs.readFileSync(key) });
  onTestFinished(() => proxy.close());
  // The browser does not know the test's CA.
  await tab.browser.send('Security.setIgnoreCertificateErrors', { ignore: true });
  const cookies = async (): Promise<unknown> =>
    ((await tab.browser.send('Network.getCookies', { urls: [`${proxy.url}console/`] })) as { cookies: unknown })
      .cookies;

  await tab.browser.go(proxy.url);
  await tab.browser.click('form.login button');
  await tab.browser.sees('This node requires a password.', '.fault');
  await tab.logIn('ada');
  await tab.browser.sees('Healthy', '.health');
  expect(await cookies()).toMatchObject([{ secure: true, httpOnly: true, sameSite: 'Strict' }]);
  await tab.browser.click('nav a', 'Commands');
  await tab.browser.click('#may-write');
  proxy.cutReplyTo(/INCRBY/);
  await tab.run('INCRBY balance 100');
  expect(await tab.browser.sees('(integer)', '.output pre')).toBe('(integer) 100');
  await tab.browser.click('.leave');
  await tab.browser.sees('Log in', 'form.login');
  expect(await cookies()).toEqual([]);

  await tab.logIn('ada');
  await node.kill9();
  await tab.browser.sees('n1 has not answered', '.banner');
});

test.skipIf(swiftMissing !== undefined)('with an S3 store, the page lists all snapshots, or says why not', async () => {
  const swift = await startSwift();
  onTestFinished(() => swift.stop());
  const url = `s3://${await makeBucket(swift.endpoint)}/backups?endpoint=${swift.endpoint}`;
  const directives = ['--object-store', url, '--archive-interval-seconds', '1'];
  const cluster = await startCluster({ ...SINGLE, cold: true, directives });
  const node = cluster.node(0);
  node.env = {
    ...process.env,
    AWS_ACCESS_KEY_ID: CREDENTIALS.accessKeyId,
    AWS_SECRET_ACCESS_KEY: CREDENTIALS.secretAccessKey,
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_CONFIG_FILE: '/dev/null',
    AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
  };
  await cluster.initAndStart();
  await makeUser(node, 'ada');
  for (const state of ['ordered', 'paid']) {
    await node.ask('SET', 'order:7', state);
    await node.save();
  }
  const listed = async (count: number): Promise<number[]> => {
    await patiently(`${count} snapshots`, async () => (await tab.browser.count('#snapshots code')) === count);
    return (await tab.texts('#snapshots td:first-child')).map(Number);
  };
  await tab.open(`${consoleOf(node)}#snapshots`, 'ada');
  const before = await listed(2);
  await node.ask('DEL', 'order:7');
  await tab.browser.click('#snapshot');
  const [newest, ...older] = await listed(3);
  expect(older).toEqual(before);
  expect(newest).toBeGreaterThan(before[0]!);
  await tab.browser.sees('every moment from', '#restorable');
  await tab.browser.sees(url, '#restore');
  await tab.picture('snapshots');

  await tab.browser.go(`${consoleOf(node)}#keys/0/order%3A7`);
  await tab.browser.click('button.history');
  await tab.browser.sees('SET order:7 paid', '#changes');

  await swift.stop();
  await tab.browser.click('nav a', 'Snapshots');
  await tab.browser.sees('The snapshots cannot be listed', '#snapshots');
  await tab.browser.sees('old', '.big');
});

test('a node with a week of history draws all of it, beside the figures of now', async () => {
  const cluster = await startCluster({ ...SINGLE, cold: true });
  const node = cluster.node(0);
  await node.init();
  const [file, nowSeconds] = [historyFile(node.dir), Date.now() / 1000];
  for (let age = KEPT_SAMPLES; age > 0; age--) {
    const reads = 5000 + 4000 * Math.sin((2 * Math.PI * age) / (24 * 60));
    const known: Record<string, number> = { time: nowSeconds - 60 * age, reads, keys: 777, clients: 555 };
    file.add(
      SAMPLE_FIELDS.map((field) => known[field] ?? 0),
      KEPT_SAMPLES,
    );
  }
  node.start();
  await node.waitReady();
  await makeUser(node, 'ada');
  await tab.open(consoleOf(node), 'ada');
  await tab.browser.sees('\n0\nkeys', '.tiles');
  await tab.browser.eval(`import('/console/charts.js').then(({ Chart }) => {
    const { show } = Chart.prototype;
    Chart.prototype.show = function (times, ...rest) {
      window.drawn = { points: times.length, hours: Math.round((times.at(-1) - times[0]) / 3600) };
      show.call(this, times, ...rest);
    };
  })`);
  for (const [range, hours] of [
    ['6 hours', 6],
    ['Day', 24],
    ['Week', 168],
  ] as const) {
    await tab.browser.click('.choice button', range);
    await patiently(`a chart of ${hours} hours`, () =>
      tab.browser.eval<boolean>(`Math.abs(window.drawn?.hours - ${hours}) <= 1`),
    );
    expect(await tab.browser.eval('window.drawn.points')).toBeLessThanOrEqual(500);
  }
  await node.ask('SET', 'a', 1);
  await tab.browser.sees('\n1\nkeys', '.tiles');
  await tab.picture('week');
});
