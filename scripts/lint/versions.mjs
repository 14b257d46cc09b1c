// ESLint settings for src: a machine version is compared with a constant only where versions are defined or agreed on.
// All other code asks for a behaviour by name (src/old), so that a recorded log pins it and a reader can skip it.
// Two versions may be compared with each other, and a member's with 0, which means that it is not connected.

const COMPARISONS = new Set(['<', '<=', '>', '>=', '===', '!==']);
const OWNER = /(?:^|\.#?)(?:machine|old)$/;

/** @typedef {import('estree').Node} Node */
/** @typedef {import('eslint').SourceCode} SourceCode */

/**
 * True for `version` in `const { version } = machine`, and in the parameter `{ old: { version } }`.
 * @type {(node: Node, sourceCode: SourceCode) => boolean}
 */
function isTakenFromOwner(node, sourceCode) {
  const reference = sourceCode.getScope(node).references.find(({ identifier }) => identifier === node);
  return (reference?.resolved?.identifiers ?? []).some((declared) => {
    const [holder, pattern] = /** @type {Node[]} */ (sourceCode.getAncestors(declared).slice(-3));
    if (pattern?.type !== 'ObjectPattern') return false;
    const owner = holder?.type === 'Property' ? holder.key : holder?.type === 'VariableDeclarator' && holder.init;
    return owner ? OWNER.test(sourceCode.getText(owner)) : false;
  });
}

/** @type {(node: Node, sourceCode: SourceCode) => boolean} */
function isVersion(node, sourceCode) {
  // ESTree's types lack TypeScript's `version!`.
  if (['ChainExpression', 'TSNonNullExpression'].includes(node.type))
    return isVersion(/** @type {import('estree').ChainExpression} */ (node).expression, sourceCode);
  if (node.type === 'LogicalExpression') return isVersion(node.left, sourceCode);
  if (node.type === 'CallExpression') return isVersion(node.callee, sourceCode);
  const named = node.type === 'MemberExpression' ? node.property : node;
  if (named.type !== 'Identifier') return false;
  if (named.name !== 'version') return /(?:^m|M)achineVersion$|^logVersion$/.test(named.name);
  return node.type === 'MemberExpression'
    ? OWNER.test(sourceCode.getText(node.object))
    : isTakenFromOwner(node, sourceCode);
}

/** @type {(node: Node) => boolean} */
function isConstant(node) {
  if (node.type === 'BinaryExpression') return isConstant(node.left) || isConstant(node.right);
  if (node.type === 'Literal') return typeof node.value === 'number' && node.value > 0;
  return node.type === 'Identifier' && /^[A-Z\d_]+$/.test(node.name);
}

/** @type {import('eslint').Rule.RuleModule} */
const namedBehaviour = {
  meta: {
    type: 'problem',
    schema: [],
    messages: { compared: 'Name the old behaviour in src/old/behaviours, and ask for it: `context.old.itsName`.' },
  },
  create: (context) => ({
    BinaryExpression(node) {
      /** @type {(version: Node, constant: Node) => boolean} */
      const isGate = (version, constant) => isConstant(constant) && isVersion(version, context.sourceCode);
      if (COMPARISONS.has(node.operator) && (isGate(node.left, node.right) || isGate(node.right, node.left)))
        context.report({ node, messageId: 'compared' });
    },
  }),
};

export const versions = {
  ignores: [
    'src/old/*.ts',
    'src/base/machine-version.ts',
    'src/engine/log-version.ts',
    'src/log/peers/peer-handshake.ts',
  ],
  plugins: { versions: { rules: { 'named-behaviour': namedBehaviour } } },
  rules: { 'versions/named-behaviour': 'error' },
};
