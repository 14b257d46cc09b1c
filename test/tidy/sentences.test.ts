// Holds the rule that no code decides by a sentence, since a reworded sentence would break another release. Refusals
// between processes have codes, and the few that are known by their sentences are read only in src/base/refusals/frozen-*.
//
// A match that involves no other Holdfast process says why in a comment on the line above: `// Not protocol: …`.
import fs from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import ts from 'typescript';
import { expect, test } from 'vitest';

const src = fileURLToPath(new URL('../../src', import.meta.url));

/** Files that may read sentences, or that never see the reply of another Holdfast process. */
const LEFT_OUT = /^(base\/refusals\/frozen-|(commands|store|resp|platform|snapshots\/stores)\/)|(^|\/)machine\//;
/** Two words, the second in lower case. The first word of an error reply alone is a code. */
const SENTENCE = /[a-z]{2}[):?]* \(?[a-z]{2}/;
const NAME_OF_TEXT = /error|reason|text|message|reply|refusal|problem|fault|answer|failure|thrown/i;
const SEARCHES = ['startsWith', 'endsWith', 'includes', 'indexOf'];
const CONSTANT = /^(export )?const ([A-Z_]+)\b[^=\n]*=\s+(.*)/gm;

const constantsIn = (code: string): Array<{ name: string; isExported: boolean; isSentence: boolean }> =>
  Array.from(code.matchAll(CONSTANT), ([, exported, name = '', value = '']) => ({
    name,
    isExported: exported !== undefined,
    isSentence: /^['"`]/.test(value) && SENTENCE.test(value),
  }));

/** Returns the lines that match a text against a sentence. `exported` names the sentences of other files. */
function matchesIn(code: string, exported: ReadonlySet<string>): string[] {
  const own = new Map(constantsIn(code).map(({ name, isSentence }) => [name, isSentence]));
  const file = ts.createSourceFile('file.ts', code, ts.ScriptTarget.Latest);
  const isText = (node: ts.Node): boolean => NAME_OF_TEXT.test(node.getText(file));
  const isSentence = (node: ts.Node): boolean => {
    if (ts.isStringLiteralLike(node)) return SENTENCE.test(node.text);
    if (ts.isIdentifier(node)) return own.get(node.text) ?? exported.has(node.text);
    if (ts.isPropertyAccessExpression(node)) return /^(Errors\.\w+|[A-Z_]+\.text)$/.test(node.getText(file));
    if (ts.isArrayLiteralExpression(node)) return node.elements.some(isSentence);
    if (!ts.isTemplateExpression(node)) return false;
    return SENTENCE.test(node.getText(file)) || node.templateSpans.some(({ expression }) => isSentence(expression));
  };
  const areMatched = (a: ts.Node, b: ts.Node | undefined): boolean =>
    b !== undefined && ((isSentence(b) && isText(a)) || (isSentence(a) && isText(b)));
  const isMatch = (node: ts.Node): boolean => {
    if (ts.isRegularExpressionLiteral(node)) return SENTENCE.test(node.text);
    if (ts.isBinaryExpression(node))
      return /^[!=]==$/.test(node.operatorToken.getText(file)) && areMatched(node.left, node.right);
    if (ts.isSwitchStatement(node))
      return node.caseBlock.clauses.some((one) => ts.isCaseClause(one) && areMatched(node.expression, one.expression));
    if (!ts.isCallExpression(node) || !ts.isPropertyAccessExpression(node.expression)) return false;
    return SEARCHES.includes(node.expression.name.text) && areMatched(node.expression.expression, node.arguments[0]);
  };
  const lines = code.split('\n');
  const found = new Set<string>();
  const visit = (node: ts.Node): void => {
    if (isMatch(node)) {
      const { line } = file.getLineAndCharacterOfPosition(node.getStart(file));
      if (!/\/\/ Not protocol: \w/.test(lines[line - 1] ?? '')) found.add(lines[line]!.trim());
    }
    ts.forEachChild(node, visit);
  };
  visit(file);
  return [...found];
}

test('no code outside the frozen files decides by a sentence', () => {
  const files = fs
    .readdirSync(src, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.ts'))
    .map((name) => ({ name, code: fs.readFileSync(path.join(src, name), 'utf8') }));
  const constants = files.flatMap(({ code }) => constantsIn(code));
  const exported = new Set(
    constants.flatMap(({ name, isExported, isSentence }) => (isExported && isSentence ? name : [])),
  );
  const matches = files.flatMap(({ name, code }) =>
    LEFT_OUT.test(name) ? [] : matchesIn(code, exported).map((line) => `${name}: ${line}`),
  );
  expect(matches).toEqual([]);
});

const foundIn = (code: string): number => matchesIn(code, new Set(['IMPORTED'])).length;

test.each([
  'const STALE = /newer snapshot is published/;',
  "reason.startsWith('removed from the cluster:')",
  "reply.text.startsWith('ERR unknown topic')",
  "const GONE = 'the leader changed';\nreason === GONE",
  "const BEHIND = 'TRYAGAIN the time';\nreply !== `-${BEHIND}`",
  'text.includes(IMPORTED)',
  'text === NO_DIRECTORY.text',
  'text.endsWith(Errors.syntax)',
  '[Errors.logFull, Errors.disksFull].includes(error)',
  "switch (reason) { case 'the log is full': }",
  '// Not protocol: too far above.\n\nerror === Errors.loading',
])('a decision by a sentence is found: %s', (code) => {
  expect(foundIn(code)).toBe(1);
});

test.each([
  "error.startsWith('TRYAGAIN ')",
  '/^(ERR )?(LOADING|MISCONF) /.test(error)',
  "refusal.code === 'no-directory'",
  "verdict === 'not linearizable'",
  '// Not protocol: this node has made the error.\nerror === Errors.loading',
])('a decision by a code passes: %s', (code) => {
  expect(foundIn(code)).toBe(0);
});
