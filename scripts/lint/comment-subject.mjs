// ESLint rules: a comment, or the title of a test, begins with a verb or a named noun. One that begins with one of
// these words cannot be understood without the code below it.
const RIDDLE = /^[*\s]*(Of|What|Where|Who|Whoever|As|One|It|Its|That|Those|Nobody)\b/;

const commentSubject = {
  meta: {
    type: 'suggestion',
    schema: [],
    messages: {
      riddle:
        "Begin this comment with a verb or a named noun, not with '{{word}}': a reader has not seen the code yet.",
    },
  },
  create(context) {
    return {
      Program() {
        for (const { type, value, loc } of context.sourceCode.getAllComments()) {
          const word = type === 'Block' ? RIDDLE.exec(value)?.[1] : undefined;
          if (word !== undefined) context.report({ loc, messageId: 'riddle', data: { word } });
        }
      },
    };
  },
};

const TITLE_RIDDLE = new RegExp(RIDDLE, 'i');

/** Returns the name that a chain such as `test.each(rows)` begins with. */
const rootName = (node) => (node === undefined ? '' : (node.name ?? rootName(node.object ?? node.callee ?? node.tag)));

const titleSubject = {
  meta: {
    type: 'suggestion',
    schema: [],
    messages: {
      riddle: "Begin this title with a verb or a named noun, not with '{{word}}': a report shows it without the code.",
    },
  },
  create(context) {
    return {
      CallExpression({ callee, arguments: [title] }) {
        if (!['test', 'it', 'describe'].includes(rootName(callee))) return;
        const text = title?.quasis?.[0].value.cooked ?? title?.value;
        const word = typeof text === 'string' ? TITLE_RIDDLE.exec(text)?.[1] : undefined;
        if (word !== undefined) context.report({ node: title, messageId: 'riddle', data: { word } });
      },
    };
  },
};

export const plainTitles = {
  plugins: { titles: { rules: { subject: titleSubject } } },
  rules: { 'titles/subject': 'error' },
};

export const plainComments = {
  plugins: { comments: { rules: { subject: commentSubject } } },
  rules: { 'comments/subject': 'error' },
};
