// Runs `holdfast upgrade --to host:port --restart COMMAND`: restarts the members one after the other, the leader last.
// Goes on only when a restarted member votes and serves: it has applied everything that was committed when it came
// back.
import { spawn } from 'node:child_process';
import { errorText, OperationalError } from '../base/errors.ts';
import { isBelowFloor, MACHINE_VERSION_FLOOR, whyTooOld } from '../base/machine-version.ts';
import { RespClient, textOf, type RespAddress } from '../client/resp-client.ts';
import { takeFlag, takeOption } from '../platform/options.ts';
import { print, ProgressLine, tableText } from '../platform/terminal.ts';
import { finishUpgrade, type Versions, versionsAt } from './finish-upgrade.ts';
import { infoOf } from './live-server.ts';
import { addressOf, fieldsOf, membersAt, type KnownMember } from './members-command.ts';
import { takeTarget } from './target.ts';

const ASK_MS_MAX = 5000;
const POLL_MS = 250;
const WAIT_SECONDS = 600;

const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/** Answer of the leader. */
interface View {
  readonly leader: string;
  readonly commitIndex: number;
  readonly members: readonly KnownMember[];
}

interface Process {
  readonly runId: string;
  readonly release: string;
  readonly hasData: boolean;
}

export async function upgrade(args: readonly string[]): Promise<void> {
  const rest = [...args];
  if (takeFlag(rest, 'finish')) return finishUpgrade(rest);
  const to = await takeTarget(rest);
  const command = takeOption(rest, 'restart');
  const waitMs = 1000 * Number(takeOption(rest, 'wait-seconds') ?? WAIT_SECONDS);
  if (to === undefined || command === undefined || !(waitMs > 0) || rest.length > 0) {
    throw new OperationalError(
      'CONFIG',
      `command line: holdfast upgrade --to host:port --restart 'ssh root@$HOST systemctl restart holdfast' [--wait-seconds N] [--askpass] [--tls ...], or holdfast upgrade --finish --to host:port`,
    );
  }
  const rolling = await Rolling.begin(to, command, waitMs);
  await rolling.run();
}

class Rolling {
  readonly #command: string;
  readonly #waitMs: number;
  /** Addresses by member. */
  readonly #addresses: ReadonlyMap<string, RespAddress>;
  readonly #line = new ProgressLine();

  private constructor(addresses: ReadonlyMap<string, RespAddress>, command: string, waitMs: number) {
    this.#addresses = addresses;
    this.#command = command;
    this.#waitMs = waitMs;
  }

  static async begin(to: RespAddress, command: string, waitMs: number): Promise<Rolling> {
    using client = await RespClient.connect(to);
    const addresses = new Map<string, RespAddress>();
    for (const member of await membersAt(client)) addresses.set(member.name, await addressOf(member, to, client));
    return new Rolling(addresses, command, waitMs);
  }

  async run(): Promise<void> {
    const first = await this.#until('a leader', () => this.#view());
    demandWhole(first);
    demandFloor(await this.#until('the machine version', () => this.#versions(first.leader)));
    // Witnesses come first: they may not know the login, and then nothing is restarted.
    const followers = first.members.filter(({ name }) => name !== first.leader);
    followers.sort((a, b) => Number(a.hasData) - Number(b.hasData));
    const order = [...followers.map(({ name }) => name), first.leader];
    const rows = [['node', 'release before', 'release']];
    for (const name of order) {
      try {
        rows.push(await this.#restart(name, name === first.leader));
      } catch (thrown) {
        const left = order.slice(order.indexOf(name));
        throw new OperationalError(
          'PEER',
          `${errorText(thrown)}\nNot restarted, or not back: ${left.join(', ')}. The other members keep ` +
            `serving; once ${name} is healthy, run this command again`,
          { cause: thrown },
        );
      } finally {
        this.#line.clear();
      }
    }
    print(`all members were restarted and are voting\n${tableText(rows)}`);
    const { version, heldBy } = await this.#until('the machine version', () => this.#versions(first.leader));
    if (heldBy !== '')
      print(`the machine version is held at ${version}, so you can still go back; holdfast upgrade --finish ends that`);
  }

  async #restart(name: string, isLast: boolean): Promise<string[]> {
    const address = this.#addresses.get(name)!;
    const before = await processAt(address);
    if (this.#addresses.size > 1) await this.#handOver(name);
    this.#line.clear();
    print(`restarting ${name}`);
    await this.#runCommand(name, address);
    const after = await this.#until(`${name} to come back as a new process`, async () => {
      const now = await processAt(address);
      return now.runId === before.runId ? undefined : now;
    });
    const { commitIndex } = await this.#until('a leader', () => this.#view());
    await this.#until(`${name} to catch up and vote`, async () => {
      const member = (await this.#view())?.members.find((one) => one.name === name);
      return member !== undefined && member.connected && member.role === 'voter' && member.matchIndex >= commitIndex;
    });
    if (after.hasData) await this.#until(`${name} to serve`, () => hasApplied(address, commitIndex));
    if (after.hasData && !isLast) await this.#warnIfUnheld(name);
    return [name, before.release, after.release];
  }

  #versions(name: string): Promise<Versions> {
    return RespClient.during(this.#addresses.get(name)!, ASK_MS_MAX, versionsAt);
  }

  /** Warns while the operator can still stop: the last restart takes the way back. */
  async #warnIfUnheld(name: string): Promise<void> {
    const { version, versionMax, heldBy } = await this.#until('the machine version', () => this.#versions(name));
    if (version < versionMax && heldBy === '')
      print(
        `no member has machine-version-hold: the last restart raises the machine version from ${version} to ` +
          `${versionMax}, and the earlier release cannot open the data after that`,
      );
  }

  /** Lets a leader hand over before it stops: writes wait for a moment, and none is refused. */
  async #handOver(name: string): Promise<void> {
    if ((await this.#until('a leader', () => this.#view())).leader !== name) return;
    await this.#until(`${name} to transfer leadership`, async () => {
      const view = await this.#view();
      if (view === undefined) return undefined;
      if (view.leader !== name) return true;
      await RespClient.during(this.#addresses.get(name)!, ASK_MS_MAX, (client) => client.ask('HOLDFAST', 'TRANSFER'));
      return undefined;
    });
  }

  /** Returns undefined while there is no leader. */
  async #view(): Promise<View | undefined> {
    for (const [name, address] of this.#addresses) {
      const view = await RespClient.during(address, ASK_MS_MAX, async (client) => {
        const status = fieldsOf(await client.ask('HOLDFAST', 'STATUS'));
        if (textOf(status.get('state')!) !== 'leader') return undefined;
        return {
          leader: name,
          commitIndex: Number(textOf(status.get('commit-index')!)),
          members: await membersAt(client),
        };
      }).catch((thrown: unknown) => {
        // A restarting member doesn't answer; the caller waits for a leader.
        if (thrown instanceof OperationalError) return undefined;
        throw thrown;
      });
      if (view !== undefined) return view;
    }
    return undefined;
  }

  async #until<T>(what: string, check: () => Promise<T | undefined | false>): Promise<T> {
    const startedMs = performance.now();
    for (let trouble = ''; ; await sleep(POLL_MS)) {
      try {
        const found = await check();
        if (found !== undefined && found !== false) return found;
        trouble = '';
      } catch (thrown) {
        if (!(thrown instanceof OperationalError)) throw thrown;
        trouble = `: ${thrown.message}`;
      }
      const waitedMs = performance.now() - startedMs;
      if (waitedMs > this.#waitMs)
        throw new OperationalError('PEER', `waited ${Math.round(this.#waitMs / 1000)} s for ${what}${trouble}`);
      this.#line.show(() => `waiting for ${what}: ${Math.round(waitedMs / 1000)} s${trouble}`);
    }
  }

  async #runCommand(name: string, { host, port }: RespAddress): Promise<void> {
    const child = spawn('/bin/sh', ['-c', this.#command], {
      stdio: ['ignore', 'ignore', 'pipe'],
      env: { ...process.env, NAME: name, HOST: host, PORT: String(port) },
    });
    let said = '';
    child.stderr.on('data', (chunk: Buffer) => (said = `${said}${chunk.toString()}`.slice(-1000)));
    // Wait for `exit`, not `close`: a server that the command leaves running keeps its output open.
    const code = await new Promise<number | null>((resolve, reject) =>
      child.once('error', reject).once('exit', resolve),
    );
    child.stderr.destroy();
    if (code !== 0)
      throw new OperationalError('CONFIG', `the --restart command exited with ${code} for ${name}: ${said.trim()}`);
  }
}

const processAt = (address: RespAddress): Promise<Process> =>
  RespClient.during(address, ASK_MS_MAX, async (client) => {
    const info = await infoOf(client, 'server');
    return {
      runId: info.get('run_id') ?? '',
      release: info.get('holdfast_version') ?? '',
      hasData: info.get('member_data') !== 'no',
    };
  });

/** A node may have entries in its log that it has not applied. */
const hasApplied = (address: RespAddress, index: number): Promise<boolean> =>
  RespClient.during(address, ASK_MS_MAX, async (client) => {
    const info = await infoOf(client, 'persistence', 'following');
    // A standby that lacks a whole copy loads on all members alike, for as long as its primary takes.
    const isLoading = info.get('loading') !== '0' && (info.get('follow_data') ?? 'whole') === 'whole';
    return (
      !isLoading && Number(textOf(fieldsOf(await client.ask('HOLDFAST', 'STATUS')).get('applied-index')!)) >= index
    );
  });

/** Refuses to begin while a member of this release would be refused by the others, or would serve nothing. */
function demandFloor({ version, versionMax }: Versions): void {
  if (!isBelowFloor(version)) return;
  const reason =
    whyTooOld('the leader', versionMax) ??
    `the cluster is at machine version ${version}, and this release serves none below ${MACHINE_VERSION_FLOOR}: finish ` +
      `the upgrade to release 0.${MACHINE_VERSION_FLOOR} first, with holdfast upgrade --finish`;
  throw new OperationalError('CONFIG', `nothing was restarted: ${reason}`);
}

/** Refuses to begin while a member does not vote: restarting another might leave no majority. */
function demandWhole({ members }: View): void {
  const away = members
    .filter(({ connected, role }) => !connected || role !== 'voter')
    .map(({ connected, name, role }) => `${name} (${connected ? role : 'not connected'})`);
  if (away.length > 0)
    throw new OperationalError(
      'CONFIG',
      `nothing was restarted: ${away.join(', ')} ${away.length === 1 ? 'does' : 'do'} not vote. All members ` +
        'must be voting first (holdfast members)',
    );
}
