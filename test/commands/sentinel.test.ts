// SENTINEL on a group of three, n1 leading, n3 out of reach: the names and the order of the fields are those of
// redis-server 7.0 --sentinel.
import { describe, expect, test } from 'vitest';
import { DEFINITION } from '../../src/features/all.ts';
import type { ReplyValue } from './recorded-reply.ts';
import { SessionHarness } from './session-harness.ts';

const ask = (...args: string[]): ReplyValue => {
  const node = new SessionHarness({ specs: DEFINITION.table.specs });
  const reply = node.run('sentinel', ...args);
  return reply === undefined ? node.deferred() : reply;
};
const fieldsOf = (reply: ReplyValue | undefined): Map<string, string> => {
  const flat = reply as string[];
  return new Map(Array.from({ length: flat.length / 2 }, (_, i) => [flat[2 * i]!, flat[2 * i + 1]!]));
};

describe('SENTINEL', () => {
  test('the address of the master, by its name only', () => {
    expect(ask('get-master-addr-by-name', 'mymaster')).toEqual(['127.0.0.1', '6379']);
    expect(ask('get-master-addr-by-name', 'other')).toBeNull();
    for (const command of ['master', 'replicas', 'slaves', 'sentinels', 'ckquorum', 'failover']) {
      expect(ask(command, 'other'), command).toEqual({ error: 'ERR No such master with that name' });
    }
  });

  test('MASTERS', () => {
    const [master, ...more] = ask('masters') as ReplyValue[];
    expect(more).toEqual([]);
    expect([...fieldsOf(master).keys()]).toEqual([
      'name',
      'ip',
      'port',
      'runid',
      'flags',
      'link-pending-commands',
      'link-refcount',
      'last-ping-sent',
      'last-ok-ping-reply',
      'last-ping-reply',
      'down-after-milliseconds',
      'info-refresh',
      'role-reported',
      'role-reported-time',
      'config-epoch',
      'num-slaves',
      'num-other-sentinels',
      'quorum',
      'failover-timeout',
      'parallel-syncs',
    ]);
    expect(fieldsOf(master).get('flags')).toBe('master');
    expect(fieldsOf(master).get('quorum')).toBe('2');
    expect(ask('master', 'mymaster')).toEqual(master);
  });

  test('REPLICAS: the fields, and flags by which libraries leave out one that is down', () => {
    const [n2, n3] = (ask('replicas', 'mymaster') as ReplyValue[]).map(fieldsOf);
    expect([...n2!.keys()]).toEqual([
      'name',
      'ip',
      'port',
      'runid',
      'flags',
      'link-pending-commands',
      'link-refcount',
      'last-ping-sent',
      'last-ok-ping-reply',
      'last-ping-reply',
      'down-after-milliseconds',
      'info-refresh',
      'role-reported',
      'role-reported-time',
      'master-link-down-time',
      'master-link-status',
      'master-host',
      'master-port',
      'slave-priority',
      'slave-repl-offset',
      'replica-announced',
    ]);
    expect([n2!.get('name'), n2!.get('flags'), n2!.get('master-port')]).toEqual(['10.0.0.2:6380', 'slave', '6379']);
    expect([n3!.get('flags'), n3!.get('master-link-status')]).toEqual(['s_down,slave,disconnected', 'err']);
  });

  test('SENTINELS: the others, at their client ports; CKQUORUM counts those that can be reached', () => {
    expect((ask('sentinels', 'mymaster') as ReplyValue[]).map((one) => fieldsOf(one).get('port'))).toEqual([
      '6380',
      '6381',
    ]);
    expect(ask('ckquorum', 'mymaster')).toBe('OK 2 usable Sentinels. Quorum and failover authorization can be reached');
  });
});
