// Figures of INFO and CLIENT LIST that came after Redis 7.0, on a whole node.
import { expect, test } from 'vitest';
import { clientId, ManualNode, type ManualSocket, resp } from '../manual-node.ts';

function run(node: ManualNode, ...commands: string[]): ManualSocket {
  const client = node.connect();
  for (const command of commands) {
    client.send(command);
    node.commitAll();
  }
  return client;
}

function info(node: ManualNode, ...names: string[]): Array<string | undefined> {
  const text = node.server.info(undefined, ['all']);
  return names.map((name) => new RegExp(`^${name}:(.*)\r$`, 'm').exec(text)?.[1]);
}

test('clients are counted by what they do, and keys once each', () => {
  const node = ManualNode.leader();
  run(node, 'SUBSCRIBE news');
  run(node, 'WATCH a b');
  run(node, 'WATCH b', 'SELECT 1', 'WATCH b');
  run(node, 'BLPOP x y 0');
  run(node, 'XGROUP CREATE s g $ MKSTREAM', 'XREADGROUP GROUP g c BLOCK 0 STREAMS s >');
  node.clock.pass(600);
  run(node, 'XREAD BLOCK 0 STREAMS s t $ $');
  expect(info(node, 'pubsub_clients', 'watching_clients', 'active_clients')).toEqual(['1', '2', '1']);
  expect(info(node, 'total_watched_keys', 'total_blocking_keys', 'total_blocking_keys_on_nokey')).toEqual([
    '3',
    '4',
    '1',
  ]);
  run(node, `WATCH ${Array.from({ length: 10_001 }, (_, i) => i).join(' ')}`);
  expect(info(node, 'total_watched_keys')).toEqual(['10004']);
});

test('a line of CLIENT LIST counts traffic, and a blocked command once it ends', () => {
  const node = ManualNode.leader('--reply-forms', 'redis-8');
  const client = node.connect();
  client.send('PING', 'WATCH a');
  client.send('BLPOP x 0');
  node.commitAll();
  expect(info(node, 'avg_pipeline_length', 'io_thread_0')).toEqual(['1.50', 'clients=1,reads=2,writes=1']);
  const line = (): string => run(node, `CLIENT LIST ID ${clientId(1)}`).take();
  expect(line()).toContain(' watch=1 ');
  expect(line()).toContain(
    'tot-net-in=65 tot-net-out=12 tot-cmds=2 read-events=2 avg-pipeline-len-sum=3 avg-pipeline-len-cnt=2\n',
  );
  run(node, 'LPUSH x v');
  expect(line()).toContain(`tot-net-out=${client.take().length} tot-cmds=3 `);
});

test('refusals, closed clients, evicted scripts and found keys are counted until CONFIG RESETSTAT', () => {
  const node = ManualNode.leader(
    '--client-query-buffer-limit',
    '1mb',
    '--client-output-buffer-limit',
    ...'normal 100 0 0'.split(' '),
  );
  run(
    node,
    'ACL SETUSER u on >p db=0 +get +publish +select',
    'AUTH u x',
    'AUTH u p',
    'PING',
    'GET a',
    'PUBLISH c m',
    'SELECT 1',
  );
  node.connect().sendBytes(resp(['ECHO', 'x'.repeat(3_000_000)]).subarray(0, 2_000_000));
  const deaf = node.connect();
  deaf.reads = false;
  deaf.send(`ECHO ${'x'.repeat(200)}`);
  run(node, 'SET a 1 PX 10', ...Array.from({ length: 501 }, (_, i) => `EVAL return(${i}) 0`));
  node.server.expiry.active = true;
  node.clock.pass(300);
  node.commitAll();
  const names = [
    ...['auth', 'cmd', 'key', 'channel', 'db'].map((reason) => `acl_access_denied_${reason}`),
    ...['query', 'output'].map((buffer) => `client_${buffer}_buffer_limit_disconnections`),
    'evicted_scripts',
    'expired_keys_active',
  ];
  expect(info(node, ...names)).toEqual(names.map(() => '1'));
  run(node, 'CONFIG RESETSTAT');
  expect(info(node, ...names)).toEqual(names.map(() => '0'));
});

test.each([
  ['redis-7', /failed_calls=0$/],
  ['redis-8', /failed_calls=0,slowlog_count=2,slowlog_time_ms_sum=50\.00,slowlog_time_ms_max=30\.00$/],
])('slow commands are summed, with the forms %s', (forms, line) => {
  const node = ManualNode.leader('--reply-forms', forms, '--enable-debug-command', 'yes');
  run(node, 'DEBUG SLEEP 0.02');
  run(node, 'DEBUG SLEEP 0.03');
  node.clock.pass(50);
  const names = ['count', 'time_ms_sum', 'time_ms_max'].map((name) => `slowlog_commands_${name}`);
  expect(info(node, ...names)).toEqual(['2', '50.00', '30.00']);
  expect(info(node, 'cmdstat_debug')[0]).toMatch(line);
});

test('the time of the memory peak stays when memory falls', () => {
  const node = ManualNode.leader();
  node.clock.pass(3000);
  run(node, `SET a ${'x'.repeat(1000)}`);
  const seconds = Math.floor(node.clock.wallMs() / 1000);
  node.clock.pass(3000);
  run(node, 'DEL a');
  expect(info(node, 'used_memory_peak_time')).toEqual([String(seconds)]);
});

test('under CLIENT NO-TOUCH only TOUCH moves the access clock, which DEBUG OBJECT shows', () => {
  const node = ManualNode.leader('--enable-debug-command', 'yes');
  const clockAfter = (command: string): number =>
    Number(/ lru:(\d+) /.exec(run(node, 'CLIENT NO-TOUCH on', command, 'DEBUG OBJECT a').take())![1]);
  const before = clockAfter('SET a 1');
  node.clock.pass(3000);
  expect([clockAfter('GET a'), clockAfter('TOUCH a')]).toEqual([before, before + 3]);
});
