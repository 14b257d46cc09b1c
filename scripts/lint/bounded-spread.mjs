// ESLint rule: a list may be spread into a call only if a comment on that line names its bound, as in `// at most 16:
// …`. Each element becomes an argument on the stack, so about 120,000 of them make the call throw. In replicated code
// that crashes every node. No comment is needed for array literals (`...(isLate ? ['LATE'] : [])`), or for a function's
// own rest parameter, whose elements have already passed through a call.

const BOUND = /^\s*at most [\d,]+: \S/;

/** True if the source shows how many elements the expression has. */
function isWritten(node) {
  if (node.type === 'ConditionalExpression') return isWritten(node.consequent) && isWritten(node.alternate);
  return node.type === 'ArrayExpression' && node.elements.every((element) => element?.type !== 'SpreadElement');
}

function isRestParameter(node, scope) {
  if (node.type !== 'Identifier') return false;
  for (let at = scope; at !== null; at = at.upper) {
    const variable = at.set.get(node.name);
    if (variable !== undefined)
      return variable.defs.some(
        ({ type, name }) =>
          type === 'Parameter' && name.parent.type === 'RestElement' && name.parent.parent.type !== 'ArrayPattern',
      );
  }
  return false;
}

export const boundedSpread = {
  meta: {
    type: 'problem',
    schema: [],
    messages: {
      unbounded:
        'A long list that is spread into a call ends the process: use a loop, or name the bound on this line (`// at most 16: …`).',
    },
  },
  create(context) {
    const { sourceCode } = context;
    const bounded = new Set(
      sourceCode.getAllComments().flatMap(({ value, loc }) => (BOUND.test(value) ? [loc.start.line] : [])),
    );
    const check = ({ arguments: given }) => {
      for (const node of given) {
        if (node.type !== 'SpreadElement' || isWritten(node.argument) || bounded.has(node.loc.start.line)) continue;
        if (!isRestParameter(node.argument, sourceCode.getScope(node)))
          context.report({ node, messageId: 'unbounded' });
      }
    };
    return { CallExpression: check, NewExpression: check };
  },
};
