// CONFIG SET requirepass on a cluster, which is one server to its clients.
import fs from 'node:fs';
import { expect, test } from 'vitest';
import { ErrorReply, type Reply, RespClient } from '../lib/resp.ts';
import { StatefulSet } from '../lib/stateful-set.ts';
import { until } from '../lib/until.ts';

/** Returns the reply to a command after a login, or the login's error. */
async function sendWith(set: StatefulSet, pod: number, password: string, command: string): Promise<Reply> {
  const client = await RespClient.connect(set.port(pod), '127.0.0.1');
  try {
    const login = await client.send('AUTH', password);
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

test('a single node without a cluster-secret saves and migrates after a restart', { tags: ['long'] }, async () => {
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
