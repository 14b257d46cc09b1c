// Installs the tools that some tests need: redis-server, memcached and lua5.1 (oracles), redis-cli, tcl,
// python3-redis, python3-swift (an S3 server), redis_exporter, and libraries of other languages for test/programs.
// They come from Debian, if this process may install packages. A test whose tool is missing reports that it was
// skipped.
import { spawnSync } from 'node:child_process';
import { ARQ, CELERY_5_6, ensureNewerServers, REDIS_8, REDIS_PY_7 } from './newer-servers.mjs';

const TOOLS = [
  { name: 'redis-server', package: 'redis-server', check: ['redis-server', ['--version']] },
  { name: 'redis-cli', package: 'redis-tools', check: ['redis-cli', ['--version']] },
  { name: 'lua5.1', package: 'lua5.1', check: ['lua5.1', ['-v']] },
  { name: 'python3-redis', package: 'python3-redis', check: ['/usr/bin/python3', ['-c', 'import redis']] },
  // This package starts no service: test/snapshots/stores/swift-s3.py runs it.
  {
    name: 'python3-swift',
    package: 'python3-swift',
    check: ['/usr/bin/python3', ['-c', 'import swift, eventlet, paste.deploy']],
  },
];

/** Libraries are installed separately, so that one that a Debian release lacks does not block the tools. */
const LIBRARIES = [
  { name: 'celery', package: 'python3-celery', check: ['/usr/bin/python3', ['-c', 'import celery']] },
  { name: 'rq', package: 'python3-rq', check: ['/usr/bin/python3', ['-c', 'import rq']] },
  { name: 'django-redis', package: 'python3-django-redis', check: ['/usr/bin/python3', ['-c', 'import django_redis']] },
  {
    name: 'channels-redis',
    package: 'python3-channels-redis',
    check: ['/usr/bin/python3', ['-c', 'import channels_redis']],
  },
  {
    name: 'phpredis',
    package: 'php-redis php-cli',
    check: ['php', ['-r', 'exit(extension_loaded("redis") ? 0 : 1);']],
  },
  { name: 'predis', package: 'php-predis', check: ['php', ['-r', 'require "Predis/autoload.php";']] },
  { name: 'redis-rb', package: 'ruby-redis-namespace', check: ['ruby', ['-e', 'require "redis-namespace"']] },
  { name: 'sidekiq', package: 'ruby-sidekiq', check: ['ruby', ['-e', 'require "sidekiq"']] },
  { name: 'Redis.pm', package: 'libredis-perl', check: ['perl', ['-MRedis', '-e', '1']] },
  { name: 'redis-lua', package: 'lua-redis', check: ['lua5.1', ['-e', 'require "redis"']] },
];

/** memcached and its clients are installed separately too. pylibmc and php-memcached need SASL's PLAIN. */
const MEMCACHED = [
  { name: 'memcached', package: 'memcached', check: ['memcached', ['--version']] },
  { name: 'pymemcache', package: 'python3-pymemcache', check: ['/usr/bin/python3', ['-c', 'import pymemcache']] },
  { name: 'python-memcached', package: 'python3-memcache', check: ['/usr/bin/python3', ['-c', 'import memcache']] },
  {
    name: 'pylibmc',
    package: 'python3-pylibmc libsasl2-modules',
    check: ['/usr/bin/python3', ['-c', 'import pylibmc']],
  },
  {
    name: 'php-memcached',
    package: 'php-memcached php-cli libsasl2-modules',
    check: ['php', ['-r', 'exit(extension_loaded("memcached") ? 0 : 1);']],
  },
  { name: 'Dalli', package: 'ruby-dalli', check: ['ruby', ['-e', 'require "dalli"']] },
];

const EXPORTER = {
  name: 'prometheus-redis-exporter',
  package: 'prometheus-redis-exporter',
  check: ['prometheus-redis-exporter', ['--version']],
};

/** Tools whose packages start a service of the same name. */
const SERVICES = ['redis-server', 'memcached', 'etcd', 'postgresql', EXPORTER.name];

const works = ([command, args]) => spawnSync(command, args, { stdio: 'ignore' }).status === 0;

let hasUpdated = false;

/** Installs the servers and tools that Holdfast's own tests and the benchmarks compare it with. */
export function ensureTools() {
  ensure(TOOLS);
  ensure([EXPORTER]);
  ensureMemcached();
  ensureNewerServers();
}

/** Installs the libraries of other languages, which only test/ecosystem runs. */
export function ensureLibraries() {
  ensure(LIBRARIES);
  ensure(MEMCACHED);
  ensureNewerServers([REDIS_PY_7, ARQ, CELERY_5_6]);
}

/** Installs the job queues of other languages that `npm run ledger` runs, and the redis-server beside them. */
export function ensureJobQueues() {
  const names = ['redis-server', 'rq', 'python3-redis', 'sidekiq'];
  ensure([...TOOLS, ...LIBRARIES].filter(({ name }) => names.includes(name)));
  ensureNewerServers([REDIS_8, ARQ, CELERY_5_6]);
}

/** Installs memcached without its clients. Returns whether it is there. */
export function ensureMemcached() {
  ensure(MEMCACHED.slice(0, 1));
  return works(MEMCACHED[0].check);
}

/** Installs a C compiler, for a benchmark's load generator. Returns whether it is there. */
export function ensureCompiler() {
  const compiler = { name: 'cc', package: 'gcc libc6-dev', check: ['cc', ['--version']] };
  ensure([compiler]);
  return works(compiler.check);
}

/** Installs PostgreSQL, for a benchmark. Returns the folder of its newest programs, or undefined if there are none. */
export function ensurePostgres() {
  const newest = ['sh', ['-c', 'ls -dv /usr/lib/postgresql/*/bin/postgres']];
  ensure([{ name: 'postgresql', package: 'postgresql', check: newest }]);
  if (!works(newest)) return undefined;
  return spawnSync(...newest, { encoding: 'utf8' })
    .stdout.trim()
    .split('\n')
    .at(-1)
    .replace(/\/postgres$/, '');
}

/** Installs etcd, and the tools that make the disks of the benchmark sick. Returns what is still missing, if anything. */
export function ensureSickBench() {
  if (process.getuid?.() !== 0 || !works(['test', ['-c', '/dev/fuse']])) return 'root and /dev/fuse';
  if (!ensureCompiler()) return 'cc';
  const tools = [
    { name: 'etcd', package: 'etcd-server', check: ['etcd', ['--version']] },
    { name: 'libfuse3', package: 'libfuse3-dev', check: ['test', ['-f', '/usr/include/fuse3/fuse.h']] },
    { name: 'mkfs.ext4', package: 'e2fsprogs', check: ['mkfs.ext4', ['-V']] },
  ];
  ensure(tools);
  return tools.find(({ check }) => !works(check))?.name;
}

function ensure(tools) {
  const missing = tools.filter(({ check }) => !works(check));
  if (missing.length === 0) return;
  const names = missing.map(({ name }) => name).join(', ');
  const isRoot = process.getuid?.() === 0;
  if (!isRoot || !works(['apt-get', ['--version']])) {
    console.error(
      `holdfast: ${names} missing, and cannot be installed here (not root, or no apt-get): the tests that need them are skipped`,
    );
    return;
  }
  console.error(`holdfast: installing ${names} from Debian for the tests`);
  const env = { ...process.env, DEBIAN_FRONTEND: 'noninteractive', RUNLEVEL: '1' };
  if (!hasUpdated) spawnSync('apt-get', ['update'], { stdio: 'ignore', env });
  hasUpdated = true;
  // These packages would start their servers; a policy-rc.d that answers 101 prevents that.
  const result = spawnSync(
    'apt-get',
    ['install', '-y', '--no-install-recommends', ...missing.flatMap((tool) => tool.package.split(' '))],
    { stdio: 'ignore', env },
  );
  for (const { name } of missing)
    if (SERVICES.includes(name))
      spawnSync('sh', ['-c', `systemctl stop ${name} || service ${name} stop`], { stdio: 'ignore' });
  // The exporter listens on all addresses, and would start again at the next boot.
  if (missing.includes(EXPORTER)) spawnSync('systemctl', ['disable', EXPORTER.name], { stdio: 'ignore' });
  const still = tools.filter(({ check }) => !works(check)).map(({ name }) => name);
  if (result.status !== 0 || still.length > 0) {
    console.error(`holdfast: could not install ${still.join(', ')}: the tests that need them are skipped`);
  }
}
