// Keeps the documentation's tables equal to what they describe.
import fs from 'node:fs';
import path from 'node:path';
import { describe, expect, test } from 'vitest';
import { ENTRY_FORMAT_VERSION, ENTRY_HEADER_BYTES, EntryKind } from '../../src/base/entry.ts';
import * as limits from '../../src/base/limits.ts';
import { RECORD_HEADER_BYTES } from '../../src/base/record-envelope.ts';
import { REPLICATED_SETTING_NAMES } from '../../src/base/replicated-settings.ts';
import { MACHINE_VERSION } from '../../src/engine/machine/machine.ts';
import { RecordKind } from '../../src/engine/machine/record-codec.ts';
import { FRAME_HEADER_BYTES as WAL_FRAME_HEADER_BYTES } from '../../src/log/disk/wal-frame.ts';
import { defaultValues, peerPortOf } from '../../src/server/config/directives.ts';
import { DIGEST_CHUNK_BYTES } from '../../src/store/keyspace/digest.ts';
import { KEY_BYTES_MAX } from '../../src/store/keyspace/record.ts';
import { BIG_BYTES } from '../../src/store/memory/allocator.ts';
import { SEGMENT_BYTES, SEGMENTS_MAX } from '../../src/store/memory/segments.ts';
import { bare, codeSpans, page, read, root, table } from './markdown.ts';

const architecture = page('docs/architecture.md');
const formats = page('docs/data-formats.md');
const limitsPage = page('docs/limits.md');
const logLines = page('docs/log-lines.md');
const consistency = page('docs/consistency.md');
const { MiB, KiB, GiB } = limits;

describe('docs/architecture.md', () => {
  test('the import table is the one that test/tidy/imports.test.ts enforces', () => {
    const text = read('test/tidy/imports.test.ts');
    const body = /const MAY_IMPORT[^=]*= \{([\s\S]*?)\n\};/.exec(text)?.[1] ?? '';
    const enforced = new Map<string, string[]>();
    for (const [, folder = '', list = ''] of body.matchAll(/^\s*'?([\w/]+)'?: \[([^\]]*)\],/gm)) {
      enforced.set(
        folder,
        [...list.matchAll(/'([\w/]+)'/g)].map((match) => match[1] ?? ''),
      );
    }
    expect(enforced.size).toBeGreaterThan(9);
    const written = new Map<string, string[]>();
    for (const [folder, , imports = ''] of table(architecture, 'Folder', 'What is in it', 'May import')) {
      written.set(bare(folder), imports === '–' ? [] : imports.split(', '));
    }
    expect(written).toEqual(enforced);
    expect([...new Set([...written.keys()].map((folder) => folder.split('/')[0]))].sort()).toEqual(
      fs.readdirSync(path.join(root, 'src')).sort(),
    );
  });

  test('a SET passes through folders of src', () => {
    const named = [...architecture.matchAll(/^\d\. \*\*`(\w+)`\*\*/gm)].map((match) => match[1] ?? '');
    expect(named).toHaveLength(6);
    expect(fs.readdirSync(path.join(root, 'src'))).toEqual(expect.arrayContaining(named));
  });

  test('the size of memory segments, and the list of import cycles', () => {
    expect(architecture).toContain(`${SEGMENT_BYTES / MiB} MiB segments`);
    expect(read('test/tidy/imports.test.ts')).toContain('const IN_CIRCLES');
  });
});

test('docs/errors.md: the codes are those of src/base/errors.ts', () => {
  const written = table(page('docs/errors.md'), 'Subject', 'Codes').flatMap(([, codes = '']) => codeSpans(codes));
  const declared = [...read('src/base/errors.ts').matchAll(/^ {2}\| '([A-Z_]+)'/gm)].map((match) => match[1] ?? '');
  expect(written.sort()).toEqual(declared.sort());
});

test('docs/development.md: the longest file and function are those of test/tidy/size.test.ts', () => {
  const longest = (what: string) => new RegExp(`${what}_LINES_MAX = (\\d+)`).exec(read('test/tidy/size.test.ts'))?.[1];
  expect(page('docs/development.md')).toContain(
    `${longest('FILE')} lines a file and ${longest('FUNCTION')} a function`,
  );
});

describe('docs/data-formats.md', () => {
  const numbers = (head: string): Record<string, number> =>
    Object.fromEntries(table(formats, head, 'Number').map(([name, number]) => [bare(name), Number(number)]));

  test('kinds of entries and records', () => {
    expect(numbers('Entry kind')).toEqual({ ...EntryKind });
    expect(numbers('Record kind')).toEqual({ ...RecordKind });
  });

  test('sizes and versions', () => {
    const lastOffsets = formats
      .split('\n')
      .filter((line) => /^\| \d+ \| … \|/.test(line))
      .map((line) => Number(/\d+/.exec(line)?.[0]));
    expect(lastOffsets).toEqual([ENTRY_HEADER_BYTES, RECORD_HEADER_BYTES, 44, WAL_FRAME_HEADER_BYTES]);
    const versions = Object.fromEntries(
      table(formats, 'What', 'Version', 'Owner').map(([what, version]) => [bare(what), version]),
    );
    expect(versions['Log entry']).toBe(String(ENTRY_FORMAT_VERSION));
    expect(versions['Records in an entry']).toContain(String(MACHINE_VERSION));
    for (const [file, what] of [
      ['src/log/disk/wal-segment.ts', 'Segment of the log'],
      ['src/log/disk/identity-file.ts', 'identity.json'],
    ] as const) {
      expect(versions[what]?.split(' ')[0]).toBe(/FORMAT_VERSION = (\d+)/.exec(read(file))?.[1]);
    }
    expect(versions['Peer handshake and frames']).toBe(
      /^const VERSION = (\d+)/m.exec(read('src/log/peers/peer-handshake.ts'))?.[1],
    );
    expect(formats).toContain(`${DIGEST_CHUNK_BYTES} bytes`);
    expect(REPLICATED_SETTING_NAMES[0]).toBe(/"settings": \[\["([\w-]+)"/.exec(formats)?.[1]);
  });

  test('fields of a frame and of a segment stand where the sources say', () => {
    const frame = read('src/log/disk/wal-frame.ts');
    const rows = table(formats, 'Offset', 'Size', 'Field of a frame');
    expect(rows.length).toBeGreaterThan(10);
    for (const [offset = '', size = ''] of rows)
      expect(frame, `offset ${offset}`).toMatch(new RegExp(`^//\\s+${offset}\\s+${size}\\s`, 'm'));
    expect(rows.at(-1)?.[0]).toBe(String(WAL_FRAME_HEADER_BYTES));
    const identityAt = /IDENTITY_AT = (\d+)/.exec(read('src/log/disk/wal-segment.ts'))?.[1];
    expect(table(formats, 'Offset', 'Size', "Field of a segment's header").at(-1)?.[0]).toBe(identityAt);
  });

  test('fields of identity.json', () => {
    const declared =
      /interface DataDirIdentity \{([\s\S]*?)\n\}/.exec(read('src/log/disk/identity-file.ts'))?.[1] ?? '';
    const names = [...declared.matchAll(/readonly (\w+)\??: /g)]
      .map((match) => match[1] ?? '')
      .filter((name) => name !== 'since' && name !== 'reason');
    expect(names.length).toBeGreaterThan(6);
    expect(names.filter((name) => !formats.includes(`\`${name}\``))).toEqual([]);
  });
});

describe('the pages for operators', () => {
  function bytesOf(text: string): number {
    const [, number = '', unit] = /^(\d+)(?: (KiB|MiB|GiB))?$/.exec(text) ?? [];
    return Number(number) * (unit === 'KiB' ? KiB : unit === 'MiB' ? MiB : unit === 'GiB' ? GiB : 1);
  }

  test('limits are those of src/base/limits.ts, all of them', () => {
    const written = Object.fromEntries(
      table(limitsPage + formats, 'Limit', 'Value', 'Of what').map(([name, value = '']) => [
        bare(name),
        bytesOf(value),
      ]),
    );
    const declared = Object.fromEntries(
      Object.entries(limits).filter(([name]) => !['KiB', 'MiB', 'GiB'].includes(name)),
    );
    expect(written).toEqual(declared);
    expect(limitsPage).toContain(`A key is ${KEY_BYTES_MAX / MiB} MiB at most`);
    expect(limitsPage).toContain(
      `values up to ${BIG_BYTES / MiB} MiB share ${(SEGMENTS_MAX * SEGMENT_BYTES) / GiB} GiB`,
    );
  });

  test('log lines of docs/log-lines.md are in the source, at the level that is named', () => {
    const files = fs
      .readdirSync(path.join(root, 'src'), { recursive: true, encoding: 'utf8' })
      .filter((file) => file.endsWith('.ts'));
    const source = files
      .map((file) => read(path.join('src', file)))
      .join('\n')
      .replace(/['"`] \+\s*['"`]/g, '');
    // Returned by clusterSecretWarning and logged by its caller; its level chosen by a variable.
    const levelElsewhere = new Set([
      'no cluster-secret is set',
      'connection refused on the peer port',
      'the name of a peer does not resolve',
    ]);
    const wrong: string[] = [];
    const lines = table(logLines, 'Message', 'Level', 'Meaning').flatMap(([cell = '', level]) =>
      codeSpans(cell).map((message) => ({ message, level })),
    );
    expect(lines.length).toBeGreaterThan(50);
    for (const { message, level } of lines) {
      const places = [...source.matchAll(new RegExp(message.replace(/[.*+?^${}()|[\]\\]/g, '\\$&'), 'g'))].map(
        (match) => match.index,
      );
      // The call that the text stands in: log.warn(fields, 'text') or report('warn', key, fields, 'text').
      const calls = places.map(
        (at) =>
          [
            ...source.slice(Math.max(0, at - 500), at).matchAll(/(?:\.|report\(\s*')(debug|info|warn|error)(?:\(|',)/g),
          ].at(-1)?.[1],
      );
      if (places.length === 0 || (!calls.includes(level) && !levelElsewhere.has(message)))
        wrong.push(`${message}: ${places.length === 0 ? 'not in the source' : `${calls.join(', ')}, not ${level}`}`);
    }
    expect(wrong).toEqual([]);
  });

  test('docs/security.md: the default port and the offset of the peers', () => {
    expect(page('docs/security.md')).toContain(`\`port\`, ${defaultValues().port}`);
    expect(page('docs/security.md')).toContain(`\`port\` + ${peerPortOf(defaultValues()) - defaultValues().port};`);
  });
});

test('docs/consistency.md: the lease that it computes is the one of the defaults', () => {
  const {
    'heartbeat-interval-ms': tickMs,
    'election-timeout-ms': electionMs,
    'lease-drift-ms': driftMs,
  } = defaultValues();
  const ticks = Math.round(electionMs / tickMs);
  const promiseMs = (ticks - 1) * tickMs;
  expect(consistency).toContain(
    `With the defaults (${tickMs}, ${electionMs}, ${driftMs}) the lease is ${ticks - 1} × ${tickMs} − ${driftMs} = ${promiseMs - driftMs} ms`,
  );
  expect(consistency).toContain(`(${promiseMs} against ${promiseMs - driftMs} ms)`);
  expect(driftMs / (promiseMs - driftMs)).toBe(1 / 8); // "an eighth"
  const maintenance = read('src/server/maintenance.ts');
  expect(maintenance).toContain('CHECKPOINT_ENTRIES = 10_000');
  expect(maintenance).toContain('CHECKPOINT_MS = 60_000');
  expect(consistency).toContain('every 10,000 log entries, one every 60 s');
});

test('docs/development.md: every dependency with its licence, and no other', () => {
  const manifest = JSON.parse(read('package.json')) as {
    dependencies: Record<string, string>;
    devDependencies: Record<string, string>;
  };
  const text = page('docs/development.md');
  const [atRunTime = '', forDevelopment = ''] = text.split('## For development');
  for (const [part, names] of [
    [atRunTime, Object.keys(manifest.dependencies)],
    [forDevelopment, Object.keys(manifest.devDependencies)],
  ] as const) {
    const rows = table(part, 'Package', 'Licence', 'Why', 'What would replace it');
    expect(rows.map(([name]) => bare(name)).sort()).toEqual([...names].sort());
    for (const [name, licence] of rows) {
      const installed = JSON.parse(read(`node_modules/${bare(name)}/package.json`)) as { license: string };
      expect(licence, bare(name)).toBe(installed.license);
    }
  }
});
