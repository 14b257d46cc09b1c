// The cut-over of `holdfast export --as-client` compares every value and deadline at its target.
import { describe, expect, test } from 'vitest';
import { REDIS_8, whyMissing } from '../../scripts/newer-servers.mjs';
import { oracleMissing } from '../commands/oracle.ts';
import { startCluster } from './lib/cluster.ts';
import { everyType, expectSameContents, startProxy, startSource } from './lib/managed-source.ts';
import { cutOver, ended, startExport } from './lib/redis-cluster.ts';
import { until } from './lib/until.ts';

const INVITED = /all data are copied/;

async function startNode() {
  const node = (await startCluster({ nodes: 1, directives: ['--enable-debug-command', 'yes'] })).node(0);
  await node.withClient((client) =>
    client.pipeline([...everyType(), ['XGROUP', 'CREATE', 'more jobs', 'workers', 0, 'MKSTREAM']]),
  );
  return node;
}

describe.skipIf(oracleMissing !== undefined)('an export as a client', () => {
  test('sends every key again that another client has changed at the target, and says so', async () => {
    const [node, target] = await Promise.all([startNode(), startSource()]);
    const run = startExport(node, target, '--as-client');
    await run.says(INVITED);
    const changes = [
      ['APPEND', 'binary \x00\xff\r\n', '!'],
      ['EXPIRE', 'compressed', 200_000],
      ['LSET', 'a list', 700, 'other'],
      ['SADD', 'a set', 'other'],
      ['HSET', 'a hash', 7, 'other'],
      ['ZINCRBY', 'a zset', 0.5, 'member:7'],
      ['XACK', 'jobs', 'workers', '1-1'],
      ['XGROUP', 'CREATECONSUMER', 'more jobs', 'workers', 'other'],
    ];
    await target.client.pipeline(changes);
    expect(await cutOver(run)).toMatch(new RegExp(`has all data[^]*were sent again: ${changes.length}, such as "`));
    await expectSameContents([node], [target]);
  });

  test('fails if a stray key stands in for a missing one, or if a value differs even after it was sent again', async () => {
    const [node, target] = await Promise.all([startNode(), startSource()]);
    const proxy = await startProxy([target]);
    const failure = async (harm: () => Promise<unknown>): Promise<string> => {
      const run = startExport(node, proxy, '--as-client', '--flush');
      await run.says(INVITED);
      await harm();
      run.kill('SIGUSR2');
      const output = await ended(run, 1);
      expect(output).not.toContain('has all data');
      expect(await node.ask('SET', 'writes', 'resume')).toBe('OK');
      return output;
    };
    expect(await failure(() => target.client.ask('RENAME', 'a set', 'stray'))).toContain('the key counts differ');
    await node.ask('DEBUG', 'SET-ACTIVE-EXPIRE', 0);
    const hiddenByExpiry = await failure(async () => {
      await target.client.ask('SET', 'stray', 1);
      for (const key of ['lapses', 'lapses too']) await node.ask('SET', key, 1, 'PX', 200);
      const deadlineMs = Number(await node.ask('PEXPIRETIME', 'lapses too'));
      await until('the keys to expire', () => Date.now() > deadlineMs);
    });
    expect(hiddenByExpiry).toContain('the key counts differ');
    const output = await failure(async () => {
      await target.client.ask('SADD', 'a set', 'other');
      // The repair reaches another key.
      proxy.rewrite(/RESTORE\r\n\$5\r\na set\r\n/, 'RESTORE\r\n$5\r\nb set\r\n');
    });
    expect(output).toMatch(/key "a set" differs at .* even after it was sent again/);
  });

  test('fails if the pause of the source ends during the comparison, and lets writes go on', async () => {
    const [node, target] = await Promise.all([startNode(), startSource()]);
    const proxy = await startProxy([target]);
    const run = startExport(node, proxy, '--as-client');
    await run.says(INVITED);
    proxy.before(/\r\nDUMP\r\n/, async () => {
      await node.ask('CLIENT', 'UNPAUSE');
      await node.ask('SET', 'late', 1);
    });
    run.kill('SIGUSR2');
    expect(await ended(run, 1)).toMatch(/called off.*the source may have taken writes/);
    expect(await node.ask('SET', 'later', 1)).toBe('OK');
  });

  test('keeps the source from taking writes although it restarts during the comparison', async () => {
    const [node, target] = await Promise.all([startNode(), startSource()]);
    const proxy = await startProxy([target]);
    const run = startExport(node, proxy, '--as-client');
    await run.says(INVITED);
    let late: Promise<unknown> | undefined;
    proxy.before(/\r\nDUMP\r\n/, async () => {
      await node.kill9();
      node.start();
      await node.waitReady();
      late = node.ask('SET', 'late', 1).catch(String);
    });
    expect(await cutOver(run)).toContain('HOLDFAST WRITABLE');
    expect(await late).toContain('READONLY');
  });

  test('is refused beforehand if its user may not read the values', async () => {
    const [node, target] = await Promise.all([startNode(), startSource()]);
    await target.client.ask('ACL', 'SETUSER', 'default', '-dump');
    expect(await ended(startExport(node, target, '--as-client', '--cut-over'), 1)).toMatch(
      /DUMP with: NOPERM.*\n.*compare/,
    );
    expect(await target.client.ask('DBSIZE')).toBe(0);
  });
});

test("keys and fields that have expired, a score of -0, and the target's own clock for consumers, are no differences", async ({
  skip,
}) => {
  skip(whyMissing(REDIS_8) !== undefined, whyMissing(REDIS_8));
  const [node, target] = await Promise.all([startNode(), startSource(REDIS_8.program)]);
  await node.ask('DEBUG', 'SET-ACTIVE-EXPIRE', 0);
  // The long member makes a tree, which keeps the sign. The target reads the small set into a listpack, which does not.
  await node.ask('ZADD', 'signed', 1, 'long'.repeat(25), '-0', 'a', 0.1, '-0');
  await node.ask('ZREM', 'signed', 'long'.repeat(25));
  const run = startExport(node, target, '--as-client');
  await run.says(INVITED);
  const deadlineMs = Date.now() + 1500;
  await node.withClient((client) =>
    client.pipeline([
      ['SET', 'lapses', 1, 'PXAT', deadlineMs],
      ['HPEXPIREAT', 'a hash', deadlineMs, 'FIELDS', 2, 1, 2],
      ['HPEXPIREAT', 'a hash', deadlineMs + 1e9, 'FIELDS', 1, 3],
      ['XADD', 'jobs', '*', 'f', 'later'],
      ['XREADGROUP', 'GROUP', 'workers', 'two', 'STREAMS', 'jobs', '>'],
      ['XNACK', 'jobs', 'workers', 'FAIL', 'IDS', 1, '1-1'],
    ]),
  );
  await until('the target to delete the fields', async () => (await target.client.ask('HLEN', 'a hash')) === 598);
  expect(await cutOver(run)).not.toContain('differed');
});
