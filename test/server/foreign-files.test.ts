// Configuration files as people have them: made for Redis and Valkey, by redis-server itself, saved on other systems.
import fs from 'node:fs';
import { describe, expect, test } from 'vitest';
import { loadConfig } from '../../src/node/load-config.ts';
import type { LoadedConfig } from '../../src/server/config/config-file.ts';
import { Config } from '../../src/server/config/config.ts';
import { directiveNamed } from '../../src/server/config/directives.ts';
import { passedOverNames } from '../../src/server/config/redis-directives.ts';
import { MemoryFiles } from './memory-files.ts';

const PATH = '/etc/holdfast.conf';

function load(text: string | Uint8Array, others: Readonly<Record<string, string>> = {}): LoadedConfig {
  return loadConfig(new MemoryFiles({ ...others, [PATH]: text }), PATH, []);
}

function mistakes(text: string | Uint8Array): string[] {
  try {
    load(text);
  } catch (thrown) {
    return (thrown as Error).message
      .split('\n')
      .slice(1)
      .map((line) => line.trim());
  }
  return [];
}

/** Returns the error of a CONFIG SET on a node with this file. */
function errorOf(text: string, name: string, value: string): string | undefined {
  const change = new Config(load(text), new MemoryFiles()).check([[name, value]]);
  return typeof change === 'string' ? change : undefined;
}

/** What stands uncommented in valkey.conf of Valkey 9, and not in redis.conf of Redis 7.0. */
const VALKEY = `tcp-keepalive-probes 3
hide-user-data-from-log yes
locale-collate ""
rdb-version-check strict
dual-channel-replication-enabled no
lazyfree-lazy-eviction yes
replica-lazy-flush yes
commandlog-execution-slower-than 10000
commandlog-slow-execution-max-len 128
commandlog-request-larger-than 1048576
commandlog-large-request-max-len 128
commandlog-reply-larger-than 1048576
commandlog-large-reply-max-len 128
set-max-listpack-entries 128
set-max-listpack-value 64
`;

/** What CONFIG GET has there, with its defaults, and no release before. */
const LATER = `array-slice-size 4096
array-sparse-kmax 10
array-sparse-kmin 5
key-memory-histograms no
slowlog-entry-max-argc 32
slowlog-entry-max-string-len 128
tls-auth-clients-user off
vset-force-single-threaded-execution no
cluster-announce-client-port 0
cluster-announce-client-tls-port 0
cluster-config-save-behavior sync
cluster-slot-migration-log-max-len 1000
hash-seed ""
log-format legacy
tls-auto-reload-interval 0
`;

/** Directives that came with Redis 8.10 and 8.12, and with Valkey 9.2, with values that promise nothing. */
const NEWEST = `backupdirname backups
backup-sealed-ttl 60
hash-min-template-entries 4
hash-max-template-entries 64
hash-rdb-load-min-template-entries 4
hash-rdb-load-max-template-entries 64
hash-rdb-load-template-disassembly-threshold 2
off-cpu-tracking no
repl-compression 3
repl-throttling-enabled yes
aof-integrity-check yes
aof-replication-offset yes
aof-offload-write-timeout 1000 9000
bio-aof-offload-enabled yes
cluster-bus-port-protected-mode no
forkless-policy prefer-forkless
io-threads-client-types normal
`;

/** Directives with their default, and with a value that promises what Holdfast does not do. */
const PROMISES = [
  ['bitmap-default-roaring', 'no', 'yes'],
  ['cluster-replica-priority', '0', '5'],
  ['hotkeys-top-k', '0', '16'],
  ['lazyexpire-nested-arbitrary-keys', 'yes', 'no'],
  ['maxclients-reserved', '0', '10'],
  ['maxmemory-eval-scripts', '0', '1mb'],
  ['maxmemory-scripts', '0', '5%'],
  ['preload-file', '""', 'rdb:/backup/dump.rdb'],
  ['priority-subnets', '""', '10.0.0.0/8'],
  ['tls-alt-cert-file', '""', 'other.crt'],
  ['tls-alt-key-file', '""', 'other.key'],
  ['tls-expected-peer-name', '""', 'node.example'],
  ['tls-groups', '""', 'X25519'],
  ['tls-groups-mode', 'permissive', 'strict'],
] as const;

describe('files made for Redis', () => {
  test('redis.conf as Debian ships it is read whole', (context) => {
    if (!fs.existsSync('/etc/redis/redis.conf')) return context.skip('there is no redis.conf here');
    const { values, passedOver } = load(fs.readFileSync('/etc/redis/redis.conf'));
    expect([values.port, values.dir, values.appendfsync]).toEqual([6379, '/var/lib/redis', 'always']);
    expect(passedOver).toContain('dbfilename');
    expect(passedOver).toContain('appendonly (always yes)');
    expect(passedOver.length).toBeGreaterThan(30);
  });

  test.each([
    ['Valkey 9', VALKEY, 6],
    ['Redis 8.8 and Valkey 9.1', LATER, 15],
    ['Redis 8.12 and Valkey 9.2', NEWEST, 17],
  ])('and what %s add', (_, text, passedOver) => {
    expect(load(text).passedOver.length).toBe(passedOver);
  });

  test('a directive that would change a promise is refused with the reason', () => {
    const refused = [
      'appendfsync no',
      'no-appendfsync-on-rewrite yes',
      'replicaof 10.0.0.1 6379',
      'tls-replication yes',
      'supervised systemd',
      'rename-command FLUSHALL ""',
      'loadmodule /x.so',
      'tls-auth-clients-user CN',
    ];
    const found = mistakes(refused.join('\n'));
    expect(found.map((mistake) => Number(/^\/etc\/holdfast.conf:(\d+): /.exec(mistake)?.[1]))).toEqual(
      refused.map((_, i) => i + 1),
    );
    expect(found[0]).toContain('every write is synced to disk on a majority before its reply');
    expect(found[5]).toContain('commands cannot be renamed');
  });

  test.each(PROMISES)('%s is taken with its default, and refused with a promise', (name, harmless, promise) => {
    expect(load(`${name} ${harmless}`).passedOver).toEqual([name]);
    expect(mistakes(`${name} ${promise}`)).toEqual([expect.stringContaining(`${name}: Holdfast does not support`)]);
    expect(errorOf('', name, harmless.replaceAll('"', ''))).toBeUndefined();
    expect(errorOf('', name, promise)).toContain(`'${name}') - Holdfast does not support`);
  });

  test.each([
    ['cluster-allow-pubsubshard-when-down', 'yes', 'no'],
    ['cluster-allow-reads-when-down', 'no', 'yes'],
    ['cluster-announce-client-ipv4', '', '10.0.0.1'],
    ['cluster-announce-client-port', '0', '7000'],
    ['cluster-databases', '1', '16'],
    ['cluster-replica-no-failover', 'no', 'yes'],
    ['locale-collate', 'C.UTF-8', 'de_DE.UTF-8'],
    ['replica-announced', 'yes', 'no'],
    ['replica-priority', '100', '0'],
    ['replica-serve-stale-data', 'yes', 'no'],
    ['slave-serve-stale-data', 'YES', 'NO'],
    ['dbfilename', 'dump.rdb', 'backup.rdb'],
    ['hide-user-data-from-log', 'no', 'yes'],
    ['latency-tracking-info-percentiles', '50.0 99.0 99.9', '90'],
    ['oom-score-adj', 'no', 'yes'],
    ['pidfile', '', '/run/redis.pid'],
    ['slowlog-entry-max-argc', '32', '2'],
    ['syslog-enabled', 'no', 'yes'],
    ['tls-client-cert-file', '', 'client.crt'],
  ])('%s does not keep a node from starting, but CONFIG SET refuses a value without effect', (name, usual, other) => {
    expect(errorOf('', name, usual)).toBeUndefined();
    expect(errorOf('', name, other)).toContain('Holdfast does not support');
    expect(errorOf(`${name} ${other}`, name, other)).toBeUndefined();
  });

  test('CONFIG SET refuses a bad zone, and replicas that would not refuse writes', () => {
    expect(errorOf('', 'availability-zone', 'a\nb')).toContain('without control characters');
    expect(errorOf('replica-read-only yes', 'replica-read-only', 'yes')).toContain('see follower-writes');
  });

  test('each directive that Holdfast lacks is declared once', () => {
    const names = passedOverNames();
    expect(names.filter((name, i) => names.indexOf(name) !== i || directiveNamed(name) !== undefined)).toEqual([]);
  });

  test('CONFIG GET repeats the names of the files, but no ignored password', () => {
    const text = `dbfilename old.rdb\nDBFILENAME "my shop.rdb"\nappendfilename shop.aof\nappenddirname shop
primaryauth hush\ntls-alt-key-file-pass hush\ntls-client-key-file-pass hush`;
    const config = new Config(load(text), new MemoryFiles());
    expect(config.get(['dbfilename', 'append*name'])).toEqual([
      ['dbfilename', 'my shop.rdb'],
      ['appendfilename', 'shop.aof'],
      ['appenddirname', 'shop'],
    ]);
    expect(config.get(['*', 'primaryauth'], true).join()).not.toContain('hush');
  });

  test('modules that are built in may be loaded', () => {
    const files = ['/usr/lib/redis/modules/rejson.so', './redisearch.so TIMEOUT 100', 'redisbloom.so', '/x/libjson.so'];
    expect(mistakes([...files, '/x/redistimeseries.so'].map((file) => `loadmodule ${file}`).join('\n'))).toEqual([
      expect.stringMatching(/:5: loadmodule: .* no other can be loaded/),
    ]);
  });

  test('a misspelt directive is still named', () => {
    expect(mistakes('rdbcompresion yes\ncluster-secert x')).toEqual([
      expect.stringContaining('rdbcompresion: unknown directive'),
      expect.stringContaining('did you mean cluster-secret?'),
    ]);
  });

  test('CONFIG GET says what is true, whatever a file may say', () => {
    const config = new Config(load('appendonly no\nappendfsync everysec'), new MemoryFiles());
    expect(config.get(['append*'])).toEqual([
      ['appendonly', 'yes'],
      ['appendfsync', 'always'],
    ]);
    expect(config.check([['appendonly', 'never']])).toContain('always yes');
  });
});

describe('files written by redis-server', () => {
  const USER = 'user default on #f59320018e3a023aa52526420be710cc278d9c733cddd507c4a81688ba1f3510 ~* &* +@all';

  test('a password with an umlaut, whose bytes are escaped', () => {
    expect(load(`requirepass "p\\xc3\\xa4sswort"\n${USER}\n`).values.requirepass).toBe('pässwort');
    expect(load('requirepass "\\xF0\\x9F\\x94\\x91 und \\xe2\\x82\\xac"').values.requirepass).toBe('🔑 und €');
  });

  test('users, with their passwords as hashes', () => {
    expect(load(`${USER}\nuser alice on >x +get ~a`).users).toEqual([
      USER,
      `user alice on #${'2d711642b726b04401627ca9fbac32f5c8530fb1903cc4db02258717921a4881'} ~a resetchannels -@all +get`,
    ]);
    expect(mistakes('user alice +nosuch\nuser alice on')).toEqual([
      expect.stringContaining('Unknown command'),
      expect.stringContaining('Duplicate user'),
    ]);
  });
});

describe('files saved elsewhere', () => {
  const TEXT = '# Schlüssel\nrequirepass pässwort\ndir /daten/größe\n';
  const expected = ['pässwort', '/daten/größe'];
  const read = (text: string | Uint8Array): string[] => {
    const { values } = load(text);
    return [values.requirepass, values.dir];
  };

  test('with a byte-order mark and Windows line ends', () => {
    expect(read(`\uFEFF${TEXT}`)).toEqual(expected);
    expect(read(TEXT.replaceAll('\n', '\r\n'))).toEqual(expected);
  });

  test('in Latin-1: each line that matters is named, comments are not', () => {
    expect(mistakes(Buffer.from(TEXT, 'latin1'))).toEqual([
      `${PATH}:2: requirepass: the byte \\xe4 is not valid UTF-8: save the file as UTF-8`,
      `${PATH}:3: dir: the byte \\xf6 is not valid UTF-8: save the file as UTF-8`,
    ]);
    expect(load(Buffer.from('# Schlüssel\nport 7000', 'latin1')).values.port).toBe(7000);
  });

  test('in UTF-16, with and without a mark', () => {
    for (const bytes of [
      Buffer.from(`\uFEFF${TEXT}`, 'utf16le'),
      Buffer.from(`\uFEFF${TEXT}`, 'utf16le').swap16(),
      Buffer.from(TEXT, 'utf16le'),
    ]) {
      expect(mistakes(bytes)).toEqual([expect.stringContaining(`${PATH}: it is in UTF-16`)]);
    }
  });

  test('CONFIG REWRITE leaves the bytes and line ends of what it does not change', () => {
    const files = new MemoryFiles({ [PATH]: Buffer.from('# Schlüssel\r\nport 7000\r\ntimeout 0\r\n', 'latin1') });
    const config = new Config(loadConfig(files, PATH, []), files);
    const change = config.check([['timeout', '5']]);
    if (typeof change === 'string') expect.unreachable(change);
    else config.apply(change);
    expect(config.rewrite()).toBeUndefined();
    expect(Buffer.from(files.read(PATH)).toString('latin1')).toBe('# Schlüssel\r\nport 7000\r\ntimeout 5\r\n');
  });
});

test('a comment behind a value is named as what it is', () => {
  expect(mistakes('maxmemory 100mb # half of it\nbind 127.0.0.1 #::1\ninclude a.conf # more')).toEqual([
    `${PATH}:1: maxmemory: a comment must be on a line of its own: # half of it`,
    `${PATH}:2: bind: a comment must be on a line of its own: #::1`,
    `${PATH}:3: include: a comment must be on a line of its own: # more`,
  ]);
  expect(load('requirepass #1').values.requirepass).toBe('#1');
});

test('include takes wildcards: in order, hidden files aside, none is no mistake', () => {
  const others = {
    '/etc/conf.d/20.conf': 'port 7002',
    '/etc/conf.d/10.conf': 'port 7001\ntimeout 1',
    '/etc/conf.d/.30.conf': 'port 7003',
    '/etc/other.d/a.conf': 'hz 20',
    '/etc/conf.d/x.txt': 'nonsense',
  };
  const { values } = load('include conf.d/*.conf\ninclude /etc/*.d/a.conf\ninclude /none/*.conf', others);
  expect([values.port, values.timeout, values.hz]).toEqual([7002, 1, 20]);
});
