// Operators' commands of all releases decide by the replies below. A failure here means that they no longer understand
// this build: put the sentence back, and leave the test as it is.
import { expect, test } from 'vitest';
import { isReply, type ReplyCode } from '../../../src/base/refusals/frozen-replies.ts';
import { Errors } from '../../../src/commands/errors.ts';
import { ManualNode } from '../../server/manual-node.ts';

/** Returns the error of the last command. */
function errorOf(commands: readonly string[], ...directives: string[]): string {
  const node = ManualNode.leader('--object-store', '/var/lib/objects', ...directives);
  const client = node.connect();
  for (const command of commands) {
    client.take();
    client.send(command);
    node.commitAll();
  }
  return client.take().slice(1, -2);
}

const INDEX = 'FT.CREATE i SCHEMA a TAG';

/** test/log/consensus has the members give the other two. */
type OfOneNode = Exclude<ReplyCode, 'wrong-size' | 'too-many-refusals'>;

/** Ways to get each reply, with the bytes that it begins with. */
const REPLIES: Readonly<Record<OfOneNode, ReadonlyArray<readonly [() => string, string]>>> = {
  'unknown-command': [[() => errorOf(['NOTHING']), "ERR unknown command 'NOTHING'"]],
  'unknown-subcommand': [[() => errorOf(['HOLDFAST NOTHING']), "ERR unknown subcommand 'NOTHING'"]],
  'no-password': [[() => errorOf(['AUTH x']), 'ERR AUTH <password> called without any password configured']],
  'key-forbidden': [[() => errorOf(['ACL SETUSER default resetkeys ~a', 'GET b']), 'NOPERM ']],
  'save-in-progress': [[() => errorOf(['SET a 1', 'BGSAVE', 'SAVE']), 'ERR Background save already in progress']],
  'parts-missing': [
    [
      () => errorOf(['HOLDFAST INSTALL key id 1 -1']),
      'ERR earlier parts of this value are missing: send it again from part 0',
    ],
  ],
  'watch-unjudged': [
    [() => Errors.watchLost, 'TRYAGAIN '],
    [() => Errors.watchBusy, 'TRYAGAIN '],
  ],
  'no-such-key': [[() => errorOf(['RENAME a b']), 'ERR no such key']],
  'no-such-database': [
    [() => errorOf(['SELECT 99']), 'ERR DB index is out of range'],
    [() => errorOf(['SELECT 1'], '--cluster-enabled', 'yes'), 'ERR SELECT is not allowed in cluster mode'],
  ],
  'no-such-library': [[() => errorOf(['FUNCTION DELETE none']), 'ERR Library not found']],
  'no-such-index': [
    [() => errorOf(['FT.DROPINDEX i']), 'Unknown index name'],
    [() => errorOf(['FT.SEARCH i *']), 'i: no such index'],
  ],
  'no-such-alias': [[() => errorOf(['FT.ALIASDEL none']), 'Alias does not exist']],
  'index-exists': [[() => errorOf([INDEX, INDEX]), 'Index already exists']],
  'field-exists': [[() => errorOf([INDEX, 'FT.ALTER i SCHEMA ADD a TAG']), 'ERR Duplicate field']],
};
const CODES = Object.keys(REPLIES) as OfOneNode[];

test.each(CODES)('a node gives the reply %s in the words that commands look for', (code) => {
  for (const [ask, beginning] of REPLIES[code]) {
    const error = ask();
    expect(error.slice(0, beginning.length)).toBe(beginning);
    expect(CODES.filter((other) => isReply(error, [other]))).toEqual([code]);
  }
});
