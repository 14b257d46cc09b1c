// A blocked XREAD is served after the record that wakes it, before the next record of the same batch.
import { describe, expect, test, vi } from 'vitest';
import { Errors } from '../../../src/commands/errors.ts';
import { ManualNode, type ManualSocket } from '../manual-node.ts';

function blockedOn(node: ManualNode, ...before: string[]): ManualSocket {
  const reader = node.connect();
  reader.send(...before, 'XREAD BLOCK 0 STREAMS s 0');
  node.commitAll();
  reader.take();
  expect(node.server.blocked.reads.size).toBe(1);
  return reader;
}

/** Applies the commands as the records of one entry. */
function inOneEntry(node: ManualNode, ...commands: string[]): void {
  node.connect().send(...commands);
  expect(node.commitAll()).toHaveLength(1);
}

test.each(['DEL s', 'XTRIM s MAXLEN 0', 'RENAME s t', 'XADD s MAXLEN 1 2-1 f later', 'FLUSHALL'])(
  'a reader gets an entry that %s removes in the same log entry',
  (removal) => {
    const node = ManualNode.leader();
    const reader = blockedOn(node);
    inOneEntry(node, 'XADD s 1-1 f wanted', removal);
    expect(reader.take().match(/wanted|later/g)).toEqual(['wanted']);
  },
);

test('a reader gets an entry that the next log entry of the same message removes', () => {
  const node = ManualNode.leader();
  const [reader, writer] = [blockedOn(node), node.connect()];
  for (const command of ['XADD s 1-1 f wanted', 'DEL s']) {
    writer.send(command);
    node.engine.flushNow();
  }
  node.commitTogether();
  expect([writer.take(), reader.take()]).toEqual(['$3\r\n1-1\r\n:1\r\n', expect.stringContaining('wanted')]);
});

test('a reader waits on if one transaction adds an entry and removes it', () => {
  const node = ManualNode.leader();
  const reader = blockedOn(node);
  inOneEntry(node, 'MULTI', 'XADD s 1-1 f v', 'DEL s', 'EXEC');
  expect([reader.take(), node.server.blocked.reads.size]).toEqual(['', 1]);
});

test('a reader is served outside apply, after the mark of what was shown', () => {
  const node = ManualNode.leader();
  blockedOn(node);
  const { machine } = node;
  const seen: unknown[] = [];
  const retryRead = node.server.local.retryRead.bind(node.server.local);
  vi.spyOn(node.server.local, 'retryRead').mockImplementation((...args) => {
    seen.push({ isApplying: machine.isApplying, shown: node.shown });
    return retryRead(...args);
  });
  const index = machine.appliedIndex + 1;
  inOneEntry(node, 'XADD s 1-1 f v', 'DEL s');
  expect(seen).toEqual([{ isApplying: false, shown: { index, record: 1 } }]);
});

describe('with a revocation in the same log entry', () => {
  const REVOKE = 'ACL SETUSER ann resetkeys';
  function ann(node: ManualNode): ManualSocket {
    inOneEntry(node, 'ACL SETUSER ann on nopass ~* +@all');
    node.clock.pass(200);
    node.commitAll();
    return blockedOn(node, 'AUTH ann x');
  }

  test('a reader is refused an entry behind it', () => {
    const node = ManualNode.leader();
    const reader = ann(node);
    inOneEntry(node, REVOKE, 'XADD s 1-1 f secret', 'DEL s');
    expect(reader.take()).toBe(`-${Errors.waitForbidden}\r\n`);
  });

  test('a reader gets an entry before it', () => {
    const node = ManualNode.leader();
    const reader = ann(node);
    inOneEntry(node, 'XADD s 1-1 f allowed', REVOKE);
    expect(reader.take()).toContain('allowed');
  });
});

test.each([
  [['CLIENT TRACKING ON'], true],
  [['CLIENT TRACKING ON OPTIN'], false],
  [['CLIENT TRACKING ON OPTIN', 'CLIENT CACHING YES'], true],
  [['CLIENT TRACKING ON OPTOUT', 'CLIENT CACHING NO'], false],
])('after %j, a change of what a woken reader has got is invalidated: %s', (setup, isTracked) => {
  const node = ManualNode.leader();
  const reader = blockedOn(node, 'HELLO 3', ...setup);
  inOneEntry(node, 'XADD s 1-1 f wanted', 'DEL s');
  expect(/wanted[^]*invalidate/.test(reader.take())).toBe(isTracked);
  // The choice held for that one command.
  reader.send('GET k');
  inOneEntry(node, 'SET k v');
  expect(reader.take().includes('invalidate')).toBe(!setup[0]!.endsWith('OPTIN'));
});
