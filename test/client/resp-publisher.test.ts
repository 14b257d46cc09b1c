// The snapshotter's talk with its cluster, against members that answer, refuse, keep silent, or are not there.
import net from 'node:net';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { OperationalError } from '../../src/base/errors.ts';
import type { SnapshotterProgress } from '../../src/base/interfaces/publisher.ts';
import { snapshotterProof } from '../../src/base/snapshotter-login.ts';
import { CommandRefused, type RespAddress, RespClient } from '../../src/client/resp-client.ts';
import { RespPublisher } from '../../src/client/resp-publisher.ts';
import { silentLogger } from '../snapshots/log-model.ts';

const PROGRESS: SnapshotterProgress = {
  state: 'following',
  appliedIndex: 1,
  archivedIndex: 1,
  commitIndex: 1,
  segmentIndex: 1,
  rank: 2,
  archiveLagMs: 0,
  bytesDone: 0,
  bytesTotal: 0,
  logBytes: 0,
  checkpointBehind: 0,
  wantedIndex: 0,
  snapshotIndex: 0,
  snapshotMs: 0,
  snapshotBytes: 0,
  fault: '',
};
const SNAPSHOT = { index: 7, term: 1, manifestKey: 'k', manifestSha256: 'ab'.repeat(32), digest: '0123456789abcdef' };

/** A member that answers each request with what `answer` says; undefined: it keeps silent. */
async function member(
  answer: (request: string) => string | undefined,
): Promise<RespAddress & { readonly received: string[]; readonly connections: () => number }> {
  const received: string[] = [];
  const sockets = new Set<net.Socket>();
  const connections = (): number => sockets.size;
  const server = net.createServer((socket) => {
    sockets.add(socket);
    socket.on('error', () => {});
    socket.on('data', (bytes) => {
      const request = bytes.toString('latin1');
      received.push(request);
      const text = answer(request);
      if (text !== undefined) socket.write(text);
    });
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return { host: '127.0.0.1', port: (server.address() as AddressInfo).port, password: '', received, connections };
}

const orders = (index: number, logBytesMax?: number) => (): string => {
  const json = JSON.stringify({ snapshotIndexMin: index, logBytesMax });
  return `$${json.length}\r\n${json}\r\n`;
};

function publisherTo(...addresses: readonly RespAddress[]): RespPublisher {
  const publisher = new RespPublisher(addresses, silentLogger, 'n1');
  onTestFinished(() => publisher.close());
  return publisher;
}

const nobody: RespAddress = { host: '127.0.0.1', port: 1, password: '' };

test('a due snapshot is only for a restart if no member wants it for its disk', async () => {
  const due = (fields: object): ReturnType<typeof member> => {
    const json = JSON.stringify({ snapshotIndexMin: 0, ...fields });
    return member(() => `$${json.length}\r\n${json}\r\n`);
  };
  const [slow, full, old] = [await due({ dueIndex: 8, isForRestart: true }), await due({ dueIndex: 8 }), await due({})];
  expect(await publisherTo(slow, old).report(PROGRESS)).toMatchObject({ dueIndex: 8, isForRestart: true });
  expect(await publisherTo(slow, full).report(PROGRESS)).toEqual({ snapshotIndexMin: 0, dueIndex: 8 });
});

test('the member with the least room for log counts, and one of an older release has none to spare', async () => {
  const [large, small, old] = [await member(orders(0, 900)), await member(orders(0, 70)), await member(orders(0))];
  expect((await publisherTo(large, small).report(PROGRESS)).logBytesMax).toBe(70);
  expect((await publisherTo(large, old).report(PROGRESS)).logBytesMax).toBeUndefined();
});

test('every member hears how far it is, and any of them can ask for a snapshot', async () => {
  const [first, second, third] = [await member(orders(0)), await member(orders(41)), await member(orders(12))];
  expect(await publisherTo(first, second, third).report(PROGRESS)).toEqual({ snapshotIndexMin: 41 });
  for (const { received } of [first, second, third])
    expect(received.join()).toContain('{"name":"n1","state":"following"');
});

test('members that are gone, silent or refuse do not keep the others from being heard', async () => {
  const silent = await member(() => undefined);
  const refusing = await member(() => '-NOAUTH Authentication required.\r\n');
  const babbling = await member(() => '+no json\r\n');
  const well = await member(orders(5));
  const publisher = publisherTo(nobody, silent, refusing, babbling, well);
  expect(await publisher.report(PROGRESS)).toEqual({ snapshotIndexMin: 5 });
  // The silent one is still being waited for: the next report is not held up by it.
  expect(await publisher.report(PROGRESS)).toEqual({ snapshotIndexMin: 5 });
  expect(silent.received).toHaveLength(1);
  expect(well.received).toHaveLength(2);
  await expect(publisherTo(nobody, refusing).report(PROGRESS)).rejects.toThrow(OperationalError);
});

test('members that come are told and asked from then on, those that leave no more, and connections to the others stay', async () => {
  const [first, second, third] = [
    await member(orders(1)),
    await member(orders(2)),
    await member((request) => (request.includes('PUBLISH') ? '+OK\r\n' : orders(3)())),
  ];
  const publisher = publisherTo(first, second);
  expect(await publisher.report(PROGRESS)).toEqual({ snapshotIndexMin: 2 });
  publisher.setAddresses([third, first]);
  expect(await publisher.report(PROGRESS)).toEqual({ snapshotIndexMin: 3 });
  expect([first, second, third].map(({ received }) => received.length)).toEqual([2, 1, 1]);
  expect([first, second, third].map(({ connections }) => connections())).toEqual([1, 1, 1]);
  expect(await publisher.publish(SNAPSHOT)).toBe('published');
  expect(third.received).toHaveLength(2);
});

test('a member that leaves while it is being asked is given up at once', async () => {
  const silent = await member(() => undefined);
  const well = await member(() => '+OK\r\n');
  const publisher = publisherTo(silent, well);
  const publishing = publisher.publish(SNAPSHOT);
  while (silent.received.length === 0) await new Promise((resolve) => setImmediate(resolve));
  publisher.setAddresses([well]);
  expect(await publishing).toBe('published');
});

test('publishing goes to the first that answers', async () => {
  const [first, second] = [
    await member(() => '+OK\r\n'),
    await member(() => '-ERR [stale] a newer snapshot is published, of index 9\r\n'),
  ];
  expect(await publisherTo(first, second).publish(SNAPSHOT)).toBe('published');
  expect(second.received).toEqual([]);
  expect(await publisherTo(nobody, second, first).publish(SNAPSHOT)).toBe('stale');
  expect(await publisherTo(await member(() => '-ERR [stale] in other words\r\n')).publish(SNAPSHOT)).toBe('stale');
  const moving = await member(() => `-MOVED 0 127.0.0.1:${first.port}\r\n`);
  expect(await publisherTo(moving).publish(SNAPSHOT)).toBe('published');
  const refusing = await member(() => '-CLUSTERDOWN no majority\r\n');
  await expect(publisherTo(refusing).publish(SNAPSHOT)).rejects.toThrow(
    'HOLDFAST PUBLISH was answered with: CLUSTERDOWN no majority',
  );
  await expect(publisherTo(nobody).publish(SNAPSHOT)).rejects.toThrow('no connection to 127.0.0.1:1');
});

test.each(['MISCONF no space left on its disk', 'CLUSTERDOWN no majority', 'LOADING its data'])(
  'a member that refuses with %s leaves publishing to the next',
  async (error) => {
    const [refusing, well] = [await member(() => `-${error}\r\n`), await member(() => '+OK\r\n')];
    expect(await publisherTo(refusing, well).publish(SNAPSHOT)).toBe('published');
    // A refusal says more than a witness, or a member that is gone.
    const witness = await member(() => '-LOGONLY it has no data\r\n');
    await expect(publisherTo(witness, refusing, nobody).publish(SNAPSHOT)).rejects.toThrow(error);
  },
);

test('a node that takes the connection and answers nothing is given up, also before AUTH is answered', async () => {
  const silent = await member(() => undefined);
  await expect(RespClient.connect({ ...silent, password: 'p' }, 50)).rejects.toThrow(/no answer to AUTH/);
  const wrong = await member(() => '-WRONGPASS invalid username-password pair or user is disabled.\r\n');
  const thrown: unknown = await RespClient.connect({ ...wrong, password: 's3cr3t' }).catch((error: unknown) => error);
  expect((thrown as Error).message).toMatch(/answered AUTH with: WRONGPASS/);
  expect((thrown as Error).message).not.toContain('s3cr3t');
});

test.each([
  { silentMs: 1, asked: 'first' },
  { silentMs: 60_000, asked: 'second' },
])('the $asked member publishes if the first has missed reports for $silentMs ms', async ({ silentMs, asked }) => {
  let nowMs = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  onTestFinished(() => clock.mockRestore());
  const answer = (request: string, index: number): string =>
    request.includes('PUBLISH') ? '+OK\r\n' : orders(index)();
  const first = await member((request) =>
    nowMs === 0 || request.includes('PUBLISH') ? answer(request, 1) : undefined,
  );
  const second = await member((request) => answer(request, nowMs === 0 ? 0 : 2));
  const publisher = publisherTo(first, second);
  await expect.poll(() => publisher.report(PROGRESS), { timeout: 10_000 }).toEqual({ snapshotIndexMin: 1 });
  nowMs += silentMs;
  await expect.poll(() => publisher.report(PROGRESS), { timeout: 10_000 }).toEqual({ snapshotIndexMin: 2 });
  expect(await publisher.publish(SNAPSHOT)).toBe('published');
  const publishers = Object.entries({ first, second }).filter(([, { received }]) =>
    received.join('').includes('PUBLISH'),
  );
  expect(publishers.map(([name]) => name)).toEqual([asked]);
});

test('a refusal is reported at once if the only other member has missed its reports', async () => {
  let nowMs = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  onTestFinished(() => clock.mockRestore());
  const refusing = await member((request) =>
    request.includes('PUBLISH') ? '-CLUSTERDOWN no majority\r\n' : orders(nowMs === 0 ? 0 : 2)(),
  );
  const hung = await member(() => (nowMs === 0 ? orders(1)() : undefined));
  const publisher = publisherTo(refusing, hung);
  await expect.poll(() => publisher.report(PROGRESS), { timeout: 10_000 }).toEqual({ snapshotIndexMin: 1 });
  nowMs += 60_000;
  await expect.poll(() => publisher.report(PROGRESS), { timeout: 10_000 }).toEqual({ snapshotIndexMin: 2 });
  await expect(publisher.publish(SNAPSHOT)).rejects.toThrow('CLUSTERDOWN no majority');
  expect(hung.received.join('')).not.toContain('PUBLISH');
});

test.each([{}, { passwordFrom: 'a file' }])(
  'a refused login keeps the reply apart from its message: %o',
  async (more) => {
    const refusing = await member(() => '-WRONGPASS no\r\n');
    const thrown: unknown = await RespClient.connect({ ...refusing, password: 'x', ...more }).catch(
      (one: unknown) => one,
    );
    expect(thrown instanceof CommandRefused && thrown.reply).toBe('WRONGPASS no');
  },
);

/** Returns the logins and the outcome of a publish at a member that cannot encrypt, and answers a login in this way. */
async function loginsAt(answerLogin: (request: string) => string): Promise<string[]> {
  const one = await member((request) => {
    if (request.includes('STARTTLS')) return "-ERR unknown command 'STARTTLS'\r\n";
    return request.includes('SNAPSHOTTERLOGIN') ? answerLogin(request) : orders(5)();
  });
  const publisher = new RespPublisher([{ ...one, password: 'p' }], silentLogger, 'n1', ['new', 'old']);
  onTestFinished(() => publisher.close());
  const outcome = await publisher.publish(SNAPSHOT).catch(String);
  return [...one.received.flatMap((request) => /AUTH|SNAPSHOTTERLOGIN/.exec(request)?.[0] ?? []), outcome];
}

test('a snapshotter proves each secret in turn, and never sends its password in clear', async () => {
  const knowing = (secret: string) => (request: string) =>
    request.startsWith('*2')
      ? '$1\r\nc\r\n'
      : request.includes(snapshotterProof(secret, 'c'))
        ? '+OK\r\n'
        : '-WRONGPASS no\r\n';
  const logins = (count: number): string[] => Array<string>(count).fill('SNAPSHOTTERLOGIN');
  expect(await loginsAt(knowing('new'))).toEqual([...logins(2), 'published']);
  expect(await loginsAt(knowing('old'))).toEqual([...logins(4), 'published']);
  expect(await loginsAt(knowing('another'))).toEqual([
    ...logins(4),
    expect.stringContaining('no password is sent in clear'),
  ]);
});

test('a snapshotter that a member has locked out logs in again', async () => {
  let refusals = 1;
  const one = await member(() => (refusals-- > 0 ? '-NOAUTH Authentication required.\r\n' : orders(5)()));
  const publisher = publisherTo(one);
  await expect.poll(() => publisher.report(PROGRESS).catch(String)).toEqual({ snapshotIndexMin: 5 });
  expect(one.connections()).toBe(2);
});

test("a snapshotter follows a redirect with the members' password, not with that of its own node's process", async () => {
  const leader = await member((request) => (request.includes('of-process') ? '-WRONGPASS no\r\n' : '+OK\r\n'));
  const own = await member((request) =>
    request.includes('AUTH') ? '+OK\r\n' : `-MOVED 0 127.0.0.1:${leader.port}\r\n`,
  );
  const publisher = publisherTo({ ...own, password: 'of-process' }, { ...leader, password: 'of-members' });
  expect(await publisher.publish(SNAPSHOT)).toBe('published');
  expect(leader.received[0]).toContain('of-members');
});
