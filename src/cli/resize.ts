// Runs `holdfast resize`: sets the size of a cluster, and waits until the members beyond it are removed. Scripts run it
// while leaders change, so it tries again until its time is up.
import { setTimeout as pause } from 'node:timers/promises';
import { OperationalError } from '../base/errors.ts';
import { isReply } from '../base/refusals/frozen-replies.ts';
import { CommandRefused, type RespAddress } from '../client/resp-client.ts';
import { takeWaitMs } from '../platform/options.ts';
import { print } from '../platform/terminal.ts';
import { atLeader, membersAt } from './members-command.ts';
import { takeTarget } from './target.ts';

const WAIT_SECONDS_DEFAULT = 120;
const PAUSE_MS = 250;
const NOT_ALLOWED = /^(NOAUTH|WRONGPASS|NOPERM|DENIED) /;

/** Returns true for an error that no second try would change. */
const isFinal = (thrown: OperationalError): boolean =>
  thrown instanceof CommandRefused &&
  (NOT_ALLOWED.test(thrown.reply) || isReply(thrown.reply, ['unknown-subcommand', 'wrong-size']));

const wrong = (text: string): OperationalError => new OperationalError('CONFIG', `command line: ${text}`);

/** Returns the names of the members once they fit the size. */
const resized = (target: RespAddress, size: number): Promise<string[]> =>
  atLeader(target, async (client) => {
    await client.ask('HOLDFAST', 'RESIZE', String(size));
    const members = await membersAt(client);
    if (members.length <= size) return members.map(({ name }) => name);
    const missing = members.filter(({ connected }) => !connected).map(({ name }) => name);
    throw new OperationalError(
      'PEER',
      `the size is set, but there are still ${members.length} members${missing.length === 0 ? '' : `, and a removal may wait for ${missing.join(', ')}`}`,
    );
  });

export async function resize(args: readonly string[]): Promise<void> {
  const [sizeText = '', ...rest] = args;
  if (!/^[1-9]\d?$/.test(sizeText)) throw wrong('resize needs the number of members: resize 5 --to host:port');
  const waitMs = takeWaitMs(rest, WAIT_SECONDS_DEFAULT);
  const target = await takeTarget(rest);
  if (target === undefined) throw wrong('resize needs --to host:port, a member of the cluster');
  if (rest.length > 0) throw wrong(`resize does not take '${rest[0]}'`);
  const size = Number(sizeText);
  for (const untilMs = performance.now() + waitMs; ; await pause(PAUSE_MS)) {
    try {
      const names = await resized(target, size);
      const room = names.length < size ? `; ${size - names.length} more may join by holdfast start` : '';
      return print(`the size is ${size}, and the members are ${names.join(', ')}${room}.`);
    } catch (thrown) {
      if (!(thrown instanceof OperationalError) || isFinal(thrown) || performance.now() >= untilMs) throw thrown;
    }
  }
}
