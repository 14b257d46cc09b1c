// ESLint settings for src: a machine version is compared with a constant only where versions are defined or agreed on.
// All other code asks for a behaviour by name (src/old), so that a recorded log pins it and a reader can skip it.
// Two versions may be compared with each other, and a member's with 0, which means that it is not connected.

const COMPARISONS = new Set(['<', '<=', '>', '>=', '===', '!==']);
const OWNER = /(?:^|\.#?)(?:machine|old)$/;

/** True for `version` in `const { version } = machine`. */
function isTakenFromOwner(node, sourceCode) {
  const reference = sourceCode.getScope(node).references.find(({ identifier }) => identifier === node);
  return (reference?.resolved?.defs ?? []).some(({ name, node: { init } }) => {
    const pattern = name.parent.parent;
    const owner = pattern.parent.type === 'Property' ? pattern.parent.key : init;
    return pattern.type === 'ObjectPattern' && Boolean(owner) && OWNER.test(sourceCode.getText(owner));
  });
}

function isVersion(node, sourceCode) {
  if (node.type === 'ChainExpression' || node.type === 'TSNonNullExpression')
    return isVersion(node.expression, sourceCode);
  if (node.type === 'LogicalExpression') return isVersion(node.left, sourceCode);
  if (node.type === 'CallExpression') return isVersion(node.callee, sourceCode);
  const name = (node.type === 'MemberExpression' ? node.property : node).name ?? '';
  if (name !== 'version') return /(?:^m|M)achineVersion$|^logVersion$/.test(name);
  return node.type === 'Identifier' ? isTakenFromOwner(node, sourceCode) : OWNER.test(sourceCode.getText(node.object));
}

function isConstant(node) {
  if (node.type === 'BinaryExpression') return isConstant(node.left) || isConstant(node.right);
  return node.type === 'Literal'
    ? typeof node.value === 'number' && node.value > 0
    : /^[A-Z\d_]+$/.test(node.name ?? '');
}

const namedBehaviour = {
  meta: {
    type: 'problem',
    schema: [],
    messages: { compared: 'Name the old behaviour in src/old/behaviours, and ask for it: `context.old.itsName`.' },
  },
  create: (context) => ({
    BinaryExpression(node) {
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
