// ESLint rule: a comment begins with a verb or a named noun. A comment that begins with one of these words cannot be
// understood without the code below it.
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

export const plainComments = {
  plugins: { comments: { rules: { subject: commentSubject } } },
  rules: { 'comments/subject': 'error' },
};
