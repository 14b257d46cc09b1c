// Keeps the pages for users in the words of a Redis operator, and free of internals and test reports.
import { spawnSync } from 'node:child_process';
import path from 'node:path';
import { describe, expect, test } from 'vitest';
import { fences, links, page, pages, prose } from './markdown.ts';

const [, contributorsIndex = ''] = page('docs/README.md').split('## For contributors');
const contributorsFiles = links(contributorsIndex).map((target) => path.join('docs', target));
const usersPages = pages.filter(({ file }) => !contributorsFiles.includes(file));

/** Returns the sentences of a page: no code, since names and replies keep their words, and no targets of links. */
const sentences = (text: string): string =>
  prose(text)
    .replace(/`[^`\n]+`/g, '`code`')
    .replace(/\]\([^)\s]+\)/g, ']');

/** Returns the page without its section of this title, subsections included. */
const withoutSection = (text: string, title: string): string =>
  text
    .split(/^(?=## )/m)
    .filter((section) => !section.startsWith(`## ${title}\n`))
    .join('');

const matchesOf = (text: string, pattern: RegExp): string[] => Array.from(text.matchAll(pattern), ([match]) => match);

/** Retired words, each under the word to use. */
const RETIRED: Readonly<Record<string, RegExp>> = {
  'standby, replicate, read': /\bfollow(?:s|ed|ing)?\b(?! a redirect)/gi,
  switchover: /\bchang(?:e|es|ed|ing) (?:of )?places\b|\bplanned change/gi,
  failover: /\bforced promotion/gi,
  witness: /\b(?:with|has|have) the log only\b|\blog-only\b|\blog member/gi,
  'poison record': /\bheld record|\bno node can apply|\bholds before/gi,
  'change stream': /\bfeeds?\b/gi,
  stall: /\bholds? (?:up the|back|writes)\b|\b(?:is|are) held\b/gi,
  'source, job, chunk': /\b(?:giver|errand|piece)s?\b/gi,
  'notify, learn': /\b(?:tells?|told|hears?|heard)\b/gi,
  fix: /\bmend/gi,
  'TTL, expiry': /\bdeadline/gi,
  compact: /\blog is cut\b|\bcuts? (?:its|the) log\b/gi,
  down: /\b(?:is|are|was|were) away\b/gi,
  alert: /\balarm/gi,
};

/** Each rule returns what a page must not have. */
const RULES: Readonly<Record<string, (text: string, file: string) => string[]>> = {
  'retired words': (text) =>
    Object.entries(RETIRED).flatMap(([word, pattern]) =>
      matchesOf(sentences(text), pattern).map((match) => `${match} (say: ${word})`),
    ),
  'source paths': (text) => matchesOf(text, /\b(?:src|test|scripts)\/[\w./-]*|\b[\w-]+\.ts\b/g),
  // Errors during an upgrade name the machine version, so that section and the glossary explain it.
  'machine versions, outside the section on upgrades': (text, file) =>
    file === 'docs/glossary.md'
      ? []
      : matchesOf(
          file === 'docs/operations.md' ? withoutSection(text, 'Upgrade') : text,
          /\bmachine version|`machine_version` (?:\w+ )?\d/gi,
        ),
  'test reports': (text) =>
    matchesOf(prose(text), /`npm test`|\bnot run here|\btried with|\b(?:is|are|was|were) tested|\btests compare/gi),
  'shell variables that the snippet does not set': (text) => fences(text, 'sh').flatMap(unsetVariables),
};

function unsetVariables(script: string): string[] {
  const expanded = script.replace(/'[^'\n]*'/g, '');
  return matchesOf(expanded, /(?<=\$\{?)[a-z_]\w*/gi).filter(
    (name) => name !== 'PWD' && !new RegExp(`\\b${name}=|\\bfor ${name} in `).test(expanded),
  );
}

describe('the pages for users', () => {
  test('are all that the index does not list for contributors', () => {
    expect(contributorsFiles).toContain('docs/architecture.md');
    expect(usersPages.map(({ file }) => file)).toEqual(expect.arrayContaining(['README.md', 'docs/standby.md']));
  });

  test.each(Object.entries(RULES))('have no %s', (_, find) => {
    expect(usersPages.flatMap(({ file, text }) => find(text, file).map((what) => `${file}: ${what}`))).toEqual([]);
  });

  test('call no standby a follower', () => {
    expect(sentences(page('docs/standby.md'))).not.toMatch(/follower/i);
  });

  test('have shell snippets that parse', () => {
    for (const { file, text } of usersPages) {
      const { status, stderr } = spawnSync('sh', ['-n'], { input: fences(text, 'sh').join('\n'), encoding: 'utf8' });
      expect(status, `${file}: ${stderr}`).toBe(0);
    }
  });
});

test.each([
  ['A cluster that follows another', 'retired words'],
  ['A [member with the log only](witness.md)', 'retired words'],
  ['See `src/base/limits.ts`.', 'source paths'],
  ['## Upgrade\n\nIt needs machine version 7.', 'machine versions, outside the section on upgrades'],
  ['Jedis, not run here', 'test reports'],
  ['```sh\nexport REDISCLI_AUTH=$PASSWORD\n```', 'shell variables that the snippet does not set'],
  ['A client can follow a redirect; `follow_role` is [the role](following.md).', undefined],
])('the rules find in %j: %s', (text, rule) => {
  const broken = Object.entries(RULES).filter(([, find]) => find(text, 'docs/any.md').length > 0);
  expect(broken.map(([name]) => name)).toEqual(rule === undefined ? [] : [rule]);
});
