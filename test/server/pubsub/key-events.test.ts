// Classes of notifications that came with Redis 8: events that name fields, and logs too old to hold their bits.
import { describe, expect, test } from 'vitest';
import { EVENT_FIELDS_BYTES_MAX } from '../../../src/base/limits.ts';
import { REDIS_8_MACHINE_VERSION } from '../../../src/base/machine-version.ts';
import { formatNotificationClasses, parseNotificationClasses } from '../../../src/base/notification-classes.ts';
import { isReplicatedSettingValue } from '../../../src/base/replicated-settings.ts';
import { ManualNode } from '../manual-node.ts';

const SETTING = 'notify-keyspace-events';
const OLDER = REDIS_8_MACHINE_VERSION - 1;

function leaderAt(machineVersion: number, classes: string): ManualNode {
  const node = new ManualNode(`--${SETTING}`, classes);
  node.othersRun(machineVersion);
  node.state('leader', 1, 1);
  node.noop();
  node.commitAll();
  return node;
}

function ask(node: ManualNode, ...commands: string[]): string {
  const client = node.connect();
  client.send(...commands);
  node.commitAll();
  return client.take();
}

/** Subscribes. Returns a function that takes the messages since, each behind the end of its channel. */
function listen(node: ManualNode): () => string[] {
  const client = node.connect();
  client.send('PSUBSCRIBE *');
  client.take();
  return () =>
    Array.from(client.take().matchAll(/@0__:(\w+)\r\n\$\d+\r\n(.*)/g), ([, end, message]) => `${end} ${message}`);
}

describe('events on fields', () => {
  test('name the fields that the leader deletes, also the last ones, but not those of an expired key', () => {
    const node = ManualNode.leader(`--${SETTING}`, 'KSA');
    for (const key of ['some', 'all', 'dated', 'expired']) ask(node, `HSETEX ${key} PX 200 FIELDS 1 f v`);
    ask(node, 'HSET some stays v', 'HSETEX all PX 200 FIELDS 1 g v', 'EXPIRE dated 100', 'PEXPIRE expired 100');
    const received = listen(node);
    node.clock.pass(300);
    node.server.expiry.active = true;
    for (let passed = 0; passed < 600; passed++) {
      node.clock.pass(1);
      node.commitAll();
    }
    expect(received().sort()).toEqual([
      'all del',
      'all hexpired',
      'all hexpired|1:f,1:g',
      'dated del',
      'dated hexpired',
      'dated hexpired|1:f',
      'expired expired',
      'some hexpired',
      'some hexpired|1:f',
    ]);
  });

  test('need the class h, but neither K nor E', () => {
    const node = ManualNode.leader(`--${SETTING}`, 'Sg');
    const received = listen(node);
    for (const command of ['HSET h a 1', `CONFIG SET ${SETTING} Sh`, 'HSET h b 1']) ask(node, command);
    expect(received()).toEqual(['h hset|1:b']);
  });

  test('name only as many fields as fit their limit', () => {
    const node = ManualNode.leader(`--${SETTING}`, 'Sh');
    const received = listen(node);
    ask(node, `HSET ${'k'.repeat(EVENT_FIELDS_BYTES_MAX / 100)}${' f v'.repeat(200)}`);
    expect(received().map((message) => message.split(',').length)).toEqual([99]);
  });
});

describe('in an older log', () => {
  const classesOf = ({ machine }: ManualNode): string => formatNotificationClasses(machine.settings[SETTING]);

  function raise(node: ManualNode, machineVersion: number): string {
    node.othersRun(machineVersion);
    node.commitAll();
    expect(node.machine.version).toBe(machineVersion);
    return classesOf(node);
  }

  test.each([...'ocaSTIV'])('the class %s is refused', (letter) => {
    const node = leaderAt(OLDER, 'Kh');
    expect(ask(node, `CONFIG SET ${SETTING} K${letter}`)).toContain(`'${SETTING}' needs machine version 9`);
    expect(classesOf(node)).toBe('hK');
    expect(isReplicatedSettingValue(OLDER, SETTING, parseNotificationClasses(letter)!)).toBe(false);
  });

  test('newer classes of the configuration begin when the version is raised', () => {
    const founded = leaderAt(OLDER, 'KhoS');
    expect([classesOf(founded), raise(founded, REDIS_8_MACHINE_VERSION)]).toEqual(['hK', 'hoKS']);
    const stepwise = leaderAt(1, 'KhoS');
    expect([raise(stepwise, OLDER), raise(stepwise, REDIS_8_MACHINE_VERSION)]).toEqual(['hK', 'hoKS']);
    expect(raise(leaderAt(1, 'KhoS'), REDIS_8_MACHINE_VERSION)).toBe('hoKS');
  });

  test('a CONFIG SET survives the raise that follows it in the log', () => {
    const node = leaderAt(OLDER, 'KhoS');
    node.connect().send(`CONFIG SET ${SETTING} EA`);
    expect(raise(node, REDIS_8_MACHINE_VERSION)).toBe('AE');
  });
});
