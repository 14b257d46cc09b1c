// Rewrites compiled JavaScript into forms that V8 runs faster. Each line keeps its number, so source maps stay valid.
import { parseSync, Visitor } from 'rolldown/utils';

/** @typedef {import('rolldown/utils').ESTree.Class} Class */
/** @typedef {{ start: number, end: number }} Span */

/**
 * Fewest fields of a class whose numbers are first declared without a value, so that V8 lets them hold anything.
 * Otherwise the first number that is no small integer changes the shape of the class, and all optimised code that uses
 * it is thrown away: for the context of commands, every handler. Small classes keep their unboxed doubles.
 */
const LARGE_CLASS_FIELDS = 20;

/**
 * Turns `#name` into an ordinary property. Until V8 has optimised a function, it reads a private field by a key that it
 * fetches from the class's scope, and checks the class before each call of a private method; and most of a node's code
 * is not optimised for a long time. The compiler has already checked the privacy.
 *
 * Such properties are enumerable: never spread, freeze, post or log an instance that has private fields.
 * @param {string} code
 */
export function withPlainFields(code) {
  /** @type {Class[]} */
  const classes = [];
  const enter = (/** @type {Class} */ node) => void classes.push(node);
  const exit = () => void classes.pop();
  let result = '';
  let copied = 0;
  const textOf = (/** @type {Span} */ { start, end }) => code.slice(start, end);
  /** @type {(start: number, end: number, text: string) => void} */
  const replace = (start, end, text) => {
    result += code.slice(copied, start) + text;
    copied = end;
  };
  const plain = (/** @type {{ name: string }} */ { name }) => {
    const base = classes.findLast((node) => declares(node, name))?.superClass;
    // A class may use the same private name as its base class. No two classes of one chain have the same base.
    return base ? `$${name}$${textOf(base).replace(/\W/g, '_')}` : `$${name}`;
  };
  new Visitor({
    ClassDeclaration: enter,
    ClassExpression: enter,
    'ClassDeclaration:exit': exit,
    'ClassExpression:exit': exit,
    PropertyDefinition(field) {
      const { body } = /** @type {Class} */ (classes.at(-1));
      if (field.static || field.value === null || !/^-?\d+$/.test(textOf(field.value))) return;
      if (body.body.filter(({ type }) => type === 'PropertyDefinition').length < LARGE_CLASS_FIELDS) return;
      replace(
        field.start,
        field.start,
        `${field.key.type === 'PrivateIdentifier' ? plain(field.key) : textOf(field.key)}; `,
      );
    },
    BinaryExpression(/** @type {{ left: Span & { type: string } }} */ { left }) {
      if (left.type === 'PrivateIdentifier') throw new Error(`the build cannot rewrite '${textOf(left)} in'`);
    },
    PrivateIdentifier: (key) => replace(key.start, key.end, plain(key)),
  }).visit(parseSync('module.js', code).program);
  return result + code.slice(copied);
}

/** @type {(node: Class, name: string) => boolean} */
const declares = ({ body }, name) =>
  body.body.some((member) => 'key' in member && member.key.type === 'PrivateIdentifier' && member.key.name === name);

/** @type {(list: string, form: (before: string, after: string) => string) => string} */
const mapNames = (list, form) =>
  list.replace(/([\w$]+)(?: as ([\w$]+))?/g, (_, /** @type {string} */ before, /** @type {string} */ after = before) =>
    form(before, after),
  );

/**
 * Gives a chunk of the bundle constants in place of its imports, exports and `var` classes, none of which V8 folds into
 * optimised code. This is valid because src has no import cycle between chunks, and exports no `let`.
 * @param {string} chunk
 */
export function withConstantBindings(chunk) {
  return chunk
    .replace(
      /^import \{ ([^}]+) \} from ("[^"]+");$/gm,
      (_, /** @type {string} */ list, /** @type {string} */ from) => {
        const imports = mapNames(list, (name, local) => `${name} as ${local}$in`);
        return `import { ${imports} } from ${from}; const ${mapNames(list, (_, local) => `${local} = ${local}$in`)};`;
      },
    )
    .replace(/^export \{ ([^}]+) \};$/gm, (_, /** @type {string} */ list) => {
      const constants = mapNames(list, (local, name) => `${name}$out = ${local}`);
      return `const ${constants}; export { ${mapNames(list, (_, name) => `${name}$out as ${name}`)} };`;
    })
    .replace(/^var (?=\S+ = class\b)/gm, 'const ');
}

/**
 * Throws if chunks import each other: one of them would read a constant before it is set, perhaps long after the start.
 * @param {ReadonlyMap<string, readonly string[]>} importsByChunk
 */
export function requireNoCycle(importsByChunk) {
  const checked = new Set();
  /** @type {(chunk: string, path: string[]) => void} */
  const visit = (chunk, path) => {
    if (path.includes(chunk)) throw new Error(`chunks import each other: ${[...path, chunk].join(' > ')}`);
    if (checked.has(chunk)) return;
    checked.add(chunk);
    for (const imported of importsByChunk.get(chunk) ?? []) visit(imported, [...path, chunk]);
  };
  for (const chunk of importsByChunk.keys()) visit(chunk, []);
}
