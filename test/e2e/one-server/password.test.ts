// CONFIG SET requirepass on a cluster, which is one server to its clients.
import fs from 'node:fs';
import { expect, test } from 'vitest';
import { hashOf } from '../../../src/commands/acl/user.ts';
import { ErrorReply, type Reply, RespClient } from '../lib/resp.ts';
import { StatefulSet } from '../lib/stateful-set.ts';
import { until } from '../lib/until.ts';

/** Returns the reply to a command after a login, or the login's error. */
async function sendWith(set: StatefulSet, pod: number, password: string, command: string): Promise<Reply> {
  const client = await RespClient.connect(set.port(pod), '127.0.0.1');
  try {
    const login = await client.send('AUTH', ...password.split(' '));
    const reply = login === 'OK' ? await client.send(...command.split(' ')) : login;
    return reply instanceof ErrorReply ? reply.code : reply;
  } finally {
    client.close();
  }
}

/** Repeats the command until it has this reply: an election may come at any time on a busy machine. */
async function answers(set: StatefulSet, pod: number, password: string, command: string, reply: RegExp): Promise<void> {
  let last: unknown;
  await until(
    () => `${command} on hf-${pod}, after AUTH ${password}, to give ${String(reply)}, not ${JSON.stringify(last)}`,
    async () => typeof (last = await sendWith(set, pod, password, command)) === 'string' && reply.test(last),
  );
}

/** Changes the password through the first pod. A try whose reply was an error may have changed it all the same. */
async function changePassword(set: StatefulSet): Promise<void> {
  await answers(set, 0, 'old', 'INFO everything', /machine_version:(\d+)\r[^]*machine_version_max:\1\r/);
  await answers(set, 0, 'old', 'SET k 1', /^OK$/);
  await until('the new password', async () => {
    for (const password of ['old', 'new'])
      if ((await sendWith(set, 0, password, 'CONFIG SET requirepass new')) === 'OK') return true;
    return false;
  });
}

test('a new password closes every node to the old one, and a snapshotter with the old file goes on', async () => {
  const set = await StatefulSet.make(3);
  const store = ['--object-store', fs.mkdtempSync(`${set.dir}/bucket`)];
  set.directives = (pod) => ['--requirepass', 'old', ...store, '--snapshotter', pod === 2 ? 'yes' : 'no'];
  set.start(0, 1, 2);
  await set.voting(0, 1, 2);
  await changePassword(set);
  for (const pod of set.all) {
    await answers(set, pod, 'old', 'PING', /^WRONGPASS$/);
    await answers(set, pod, 'new', 'GET k', /^1$/);
  }

  await set.kill(2);
  set.start(2);
  await answers(set, 2, 'new', 'SET k 2', /^OK$/);
  await answers(set, 1, 'new', 'SAVE', /^OK$/);
  expect(await sendWith(set, 2, 'old', 'PING')).toBe('WRONGPASS');
  await until('the warning', () => /requirepass .* no longer applies/.test(set.log(1)));
});

test('without a cluster-secret, a snapshotter outlives a new password, at its own node and at the other', async () => {
  const set = await StatefulSet.make(2);
  const store = ['--object-store', fs.mkdtempSync(`${set.dir}/bucket`)];
  // A single node would make a secret.
  set.directives = (pod) => ['--cluster-secret', '', ...store, '--snapshotter', pod === 1 ? 'yes' : 'no'];
  set.start(0, 1);
  await set.voting(0, 1);
  await until('the new password', async () => {
    for (const login of ['default any', 'new'])
      if ((await sendWith(set, 0, login, 'CONFIG SET requirepass new')) === 'OK') return true;
    return false;
  });
  // The restart ends the connection that the snapshotter made while no password was needed.
  await set.kill(1);
  set.start(1);
  for (const pod of [1, 0]) {
    await answers(set, pod, 'new', `SET k ${pod}`, /^OK$/);
    await answers(set, pod, 'new', 'SAVE', /^OK$/);
  }
});

test('a witness and a member that was down refuse replaced logins, and their notes are encrypted', async () => {
  const set = await StatefulSet.make(3);
  const [keys, aclfile] = [`${set.dir}/keys`, `${set.dir}/users.acl`];
  fs.writeFileSync(keys, `one ${'ab'.repeat(32)}\n`, { mode: 0o600 });
  fs.writeFileSync(aclfile, 'user alice on >a1 ~* &* +@all\nuser bob on >b1 ~* &* +@all\n');
  set.directives = (pod) => [
    ...['--requirepass', 'old', '--aclfile', aclfile, '--admin-scope', 'node', '--snapshotter', 'no'],
    ...['--object-store', `${set.dir}/bucket`, '--object-store-key-file', keys, '--disk-encryption', 'yes'],
    ...(pod === 2 ? ['--member-data', 'no'] : []),
  ];
  fs.mkdirSync(`${set.dir}/bucket`);
  set.start(0, 1, 2);
  await set.voting(0, 1, 2);
  await answers(set, 1, 'bob b1', 'SET k 1', /^OK$/);
  await set.kill(1);
  await changePassword(set);
  await answers(set, 2, 'new', 'PING', /^PONG$/);
  expect(await sendWith(set, 2, 'old', 'PING')).toBe('WRONGPASS');

  fs.writeFileSync(aclfile, 'user alice on >a2 ~* &* +@all\n');
  set.start(1);
  await set.voting(1);
  await answers(set, 1, 'alice a2', 'GET k', /^1$/);
  for (const pod of set.all) {
    await answers(set, pod, 'alice a2', 'PING', /^PONG$/);
    for (const login of ['old', 'alice a1', 'bob b1']) await answers(set, pod, login, 'PING', /^WRONGPASS$/);
  }

  await set.kill(0, 1, 2);
  set.start(2);
  await set.send(2, 'PING');
  expect([await sendWith(set, 2, 'old', 'PING'), await sendWith(set, 2, 'new', 'PING')]).toEqual(['WRONGPASS', 'PONG']);
  for (const file of [`${set.volume(1)}/lines.json`, `${set.volume(2)}/logins.json`])
    expect(fs.readFileSync(file, 'latin1')).not.toMatch(new RegExp(`alice|${hashOf('new')}`));
});

test('a single node with its own secret saves and migrates after a restart', { tags: ['long'] }, async () => {
  const set = await StatefulSet.make(1);
  set.directives = () => ['--requirepass', 'old'];
  set.start(0);
  await set.voting(0);
  await changePassword(set);
  await set.kill(0);
  set.start(0);
  await answers(set, 0, 'new', 'SET k 2', /^OK$/);
  expect(await sendWith(set, 0, 'old', 'PING')).toBe('WRONGPASS');
  await answers(set, 0, 'new', 'SAVE', /^OK$/);
  await answers(set, 0, 'new', `MIGRATE 127.0.0.1 ${set.port(0)} k 1 20000 REPLACE AUTH new`, /^OK$/);
});
