// Keeps the documentation true: every file, link, command, directive, field and reply that it names is there.
import fs from 'node:fs';
import path from 'node:path';
import ts from 'typescript';
import { describe, expect, test } from 'vitest';
import { COMMANDS, helpOf } from '../../src/cli/help.ts';
import { optionsOf } from '../../src/cli/typos.ts';
import { DEFINITION } from '../../src/features/all.ts';
import { directiveNamed } from '../../src/server/config/directives.ts';
import { anchors, codeSpans, fences, links, page, pages, prose, read, root } from './markdown.ts';

function files(dir: string, extension: string): string[] {
  return fs.readdirSync(path.join(root, dir), { withFileTypes: true }).flatMap((entry) => {
    const file = path.join(dir, entry.name);
    return entry.isDirectory() ? files(file, extension) : file.endsWith(extension) ? [file] : [];
  });
}

/** All sources, with strings that are put together over several lines in one piece. */
const source = files('src', '.ts')
  .map(read)
  .join('\n')
  .replace(/['"`] \+\s*['"`]/g, '')
  .replaceAll("\\'", "'");
const manifest = JSON.parse(read('package.json')) as {
  name: string;
  version: string;
  bin: Record<string, string>;
  scripts: Record<string, string>;
  dependencies: object;
  devDependencies: object;
};
const packages = [...Object.keys(manifest.dependencies), ...Object.keys(manifest.devDependencies)];

/** Everything of one kind in all pages, as "page: what". */
function all(pick: (text: string) => Iterable<string>): { page: string; what: string }[] {
  return pages.flatMap(({ file, text }) => [...pick(text)].map((what) => ({ page: file, what })));
}

const wrong = (found: { page: string; what: string }[], isRight: (what: string, file: string) => boolean): string[] =>
  found.filter(({ what, page: file }) => !isRight(what, file)).map(({ what, page: file }) => `${file}: ${what}`);

function matches(pattern: RegExp): (text: string) => string[] {
  return (text) => [...text.matchAll(pattern)].map((match) => match[1] ?? '');
}

describe('everything that the documentation names exists', () => {
  test('links, with their anchors', () => {
    const found = all(links).filter(({ what }) => !/^https?:/.test(what));
    expect(found.length).toBeGreaterThan(20);
    const resolves = (target: string, from: string): boolean => {
      const [file = '', anchor] = target.split('#');
      const to = file === '' ? from : path.join(path.dirname(from), file);
      if (!fs.existsSync(path.join(root, to))) return false;
      return anchor === undefined || anchors(read(to)).has(anchor);
    };
    expect(wrong(found, resolves)).toEqual([]);
  });

  test('files and folders', () => {
    const found = all((text) =>
      codeSpans(text).filter((span) => /^(src|test|docs|config|scripts|bench)\/[\w./-]+$/.test(span)),
    );
    expect(found.length).toBeGreaterThan(60);
    // TYPE is any of them.
    expect(wrong(found, (file) => fs.existsSync(path.join(root, file.replace('/TYPE', '/hash'))))).toEqual([]);
  });

  test('npm scripts', () => {
    const found = all(matches(/npm (?:run )?((?!run\b|ci\b|installs?\b|pack\b|\d)[\w-]+)/g));
    expect(new Set(found.map(({ what }) => what))).toContain('start');
    expect(wrong(found, (script) => manifest.scripts[script] !== undefined)).toEqual([]);
  });

  test('commands of the command line', () => {
    const found = all(
      matches(
        /(?:npx )?holdfast (init|serve|local|version|snapshotter|snapshot|restore|import|[a-z]+(?= (?:FILE|--(?!help))))/g,
      ),
    );
    expect(found.length).toBeGreaterThan(5);
    expect(wrong(found, (command) => helpOf(command) !== undefined)).toEqual([]);
    expect(manifest.bin['holdfast']).toBeDefined();
  });

  test('directives', () => {
    // Options that are no directives: of the command line, and of the scripts.
    const options = new Set([
      'ballast',
      'nodes',
      'shards',
      'apply',
      'slots',
      'into',
      'cancel',
      'rejoin',
      'join',
      'to',
      'out',
      'all',
      'from',
      'from-node',
      'cluster',
      'key-file',
      'index',
      'dry-run',
      'report',
      'target',
      'start',
      'stop',
      'in',
      'store',
      'force',
      'flush',
      'cut-over',
      'source-cacert',
      'restart',
      'wait-seconds',
      'ignore-checkpoints',
      'users-of-moment',
      'skip-unsupported',
      'scan',
      'keys-per-second',
      'mib-per-second',
      'password',
      'config',
      'include',
      'askpass',
      'password-file',
      'source-askpass',
      'source-password-file',
      'target-askpass',
      'target-password-file',
      'tls',
      'primary-tls',
      'detach',
      'skip-type',
      'incomplete',
      'cacert',
      'any-name',
      'source-any-name',
      'target-any-name',
      'target-cacert',
      'cert',
      'key',
      'at',
      'as',
      'match',
      'replace',
      'ttl',
      'db',
      'by',
      'escaped',
      'witnesses',
      'audit',
      'memory',
      'min-keys',
      'to-key-file',
      'to-profile',
      'duration',
      'follow',
      'match',
      'or',
      'help',
      'json',
      'standby',
      'allow-git',
      'ignore-scripts',
      'finish',
      'no-hooks',
      'reuse-values',
      'reset-then-reuse-values',
      'project',
      'standby-nodes',
    ]);
    for (const option of [...COMMANDS.values()].flatMap(optionsOf)) options.add(option);
    const scripts = files('scripts', '.mjs').map(read).join('\n');
    const isOfOthers = (line: string): boolean =>
      /^ *(npm install|useradd|redis-cli|systemctl|docker|helm|kubectl) /.test(line);
    const flags = all((text) =>
      matches(/(?:^|[\s`"])--([a-z][\w-]*)/g)(
        text
          .split('\n')
          .filter((line) => !isOfOthers(line))
          .join('\n'),
      ),
    );
    expect(flags.length).toBeGreaterThan(5);
    expect(
      wrong(flags, (flag) => options.has(flag) || directiveNamed(flag) !== undefined || scripts.includes(`--${flag}`)),
    ).toEqual([]);
    // Whatever is written as a directive is: lower case with hyphens. Differences have names like that, and tell of
    // what is missing.
    const others = new Set([
      ...packages,
      'redis-cli',
      'redis-server',
      'redis-benchmark',
      'npm-ci',
      'node-redis',
      'repl-backlog-size',
    ]);
    const spans = all((text) =>
      text.startsWith('# Compatibility')
        ? []
        : codeSpans(text)
            .filter((span) => /^[a-z]+(-[a-z0-9]+)+( |$)/.test(span))
            .map((span) => span.split(' ')[0] ?? '')
            // The page on containers names the objects of the Helm release `db`.
            .filter((name) => !name.startsWith('db-holdfast')),
    );
    expect(spans.length).toBeGreaterThan(20);
    expect(
      wrong(spans, (name) => others.has(name) || directiveNamed(name) !== undefined || source.includes(`'${name}'`)),
    ).toEqual([]);
    const configuration =
      fences(page('docs/deployment.md'), '').find((block) => block.startsWith('# /etc/holdfast.conf')) ?? '';
    const lines = configuration.split('\n').filter((line) => line !== '' && !line.startsWith('#'));
    expect(lines.length).toBeGreaterThan(4);
    expect(lines.map((line) => line.split(' ')[0] ?? '').filter((name) => directiveNamed(name) === undefined)).toEqual(
      [],
    );
  });

  test('fields of INFO, and all other names with an underscore', () => {
    const info = read('src/server/info/info.ts');
    const found = all((text) => codeSpans(text).filter((span) => /^[a-z]+(_[a-z0-9A-Z]+)+$/.test(span)));
    expect(found.length).toBeGreaterThan(10);
    const isThere = (name: string): boolean =>
      info.includes(`'${name}'`) ||
      (name.startsWith('errorstat_') && info.includes('errorstat_')) ||
      new RegExp(`\\b${name}\\b`).test(source);
    expect(wrong(found, isThere)).toEqual([]);
    expect(wrong(all(matches(/\b(raft_\w+)/g)), (name) => info.includes(`'${name}'`))).toEqual([]);
    const declared = [...info.matchAll(/\['(raft_\w+)'/g)].map((match) => match[1] ?? '');
    const explained = page('docs/monitoring.md') + page('docs/metrics.md');
    expect(declared.filter((name) => !explained.includes(`\`${name}\``))).toEqual([]);
  });

  test('subcommands and read levels of HOLDFAST', () => {
    const commands = DEFINITION.table;
    const found = all(matches(/HOLDFAST ([A-Z]+)/g));
    expect(found.length).toBeGreaterThan(3);
    expect(wrong(found, (name) => commands.lookupName(`holdfast|${name.toLowerCase()}`) !== undefined)).toEqual([]);
  });

  test('error replies, word for word', () => {
    const found = all((text) => codeSpans(text).filter((span) => /^-[A-Z]{2,} ./.test(span)));
    expect(found.length).toBeGreaterThan(6);
    expect(wrong(found, (reply) => source.includes(reply.slice(1)))).toEqual([]);
    const codes = all((text) => codeSpans(text).filter((span) => /^-[A-Z]{2,}$/.test(span)));
    expect(wrong(codes, (code) => new RegExp(`['"\`]-?${code.slice(1)} `).test(source))).toEqual([]);
  });
});

describe('the README', () => {
  const readme = page('README.md');

  test('is short, and leaves the figures to the page on performance', () => {
    expect(readme.split('\n').length).toBeLessThanOrEqual(151);
    expect(page('docs/performance.md')).toMatch(/<!-- figures:start -->[\s\S]*<!-- figures:end -->/);
  });

  test('has the two commands first, and the tour is JavaScript that parses', () => {
    expect(fences(readme, 'sh')[0]).toMatch(/^npm start .*\nnpm test /);
    const script = fences(page('docs/getting-started.md'), 'js')[0] ?? '';
    expect(script).toContain("from 'ioredis'");
    const { diagnostics } = ts.transpileModule(script, {
      reportDiagnostics: true,
      compilerOptions: { module: ts.ModuleKind.ESNext, target: ts.ScriptTarget.ES2022 },
    });
    expect(diagnostics?.map((fault) => ts.flattenDiagnosticMessageText(fault.messageText, ' '))).toEqual([]);
  });

  test('links each example, and shows a run of the inventory that proved its claims', () => {
    const examples = files('examples', '.mjs').filter((file) => path.dirname(file) === 'examples');
    expect(examples.length).toBeGreaterThan(2);
    expect(links(readme)).toEqual(expect.arrayContaining(examples));
    expect(fences(readme, 'console')[0]).toMatch(/^\$ npm run example inventory\n(?:(?!FAILED).*\n)+ok: .*\n$/);
  });

  test('takes its ratios to Redis from the figures on the page on performance', () => {
    const figures = /^## Figures\n[\s\S]*?^## /m.exec(page('docs/performance.md'))?.[0] ?? '';
    const ratios = (text: string): string[] => matches(/(?<![\d.])(0\.\d+)(?!\.?\d)/g)(prose(text));
    expect(ratios(readme).length).toBeGreaterThan(3);
    expect(ratios(figures)).toEqual(expect.arrayContaining(ratios(readme)));
  });
});

test('the index of the manual leads to every page', () => {
  const listed = links(page('docs/README.md')).map((target) => path.join('docs', target));
  const manual = pages.map(({ file }) => file).filter((file) => !file.endsWith('README.md'));
  expect(manual.filter((file) => !listed.includes(file))).toEqual([]);
});

test('the checks themselves find what they look for', () => {
  expect(links('see [a](b.md#c) and `[x](y)`\n```\n[no](no)\n```')).toContain('b.md#c');
  expect(links('```\n[no](no)\n```')).toEqual([]);
  expect(codeSpans('`a-b` and\n```\n`no`\n```\n`c`')).toEqual(['a-b', 'c']);
  expect(anchors('## The lease, and what it assumes of clocks')).toEqual(
    new Set(['the-lease-and-what-it-assumes-of-clocks']),
  );
  expect(prose('a\n```sh\nb\n```\nc')).not.toContain('b');
});
