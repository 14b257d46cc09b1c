// Runs `holdfast shards spread`: moves members of shards to other machines, one at a time.
//
// What must hold: a member is removed only after its successor votes, so no shard ever bears fewer failures than before.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as pause } from 'node:timers/promises';
import { endpointText } from '../../../base/endpoint.ts';
import { errorText, OperationalError } from '../../../base/errors.ts';
import { membersAt } from '../../../cli/members-command.ts';
import type { RespAddress, RespClient } from '../../../client/resp-client.ts';
import { takeFlag, takeOption } from '../../../platform/options.ts';
import { print, tableText } from '../../../platform/terminal.ts';
import { endpointOf } from '../../../server/announced.ts';
import { leaderOf, type ShardReport } from '../server/report.ts';
import { addressOfMember, askShards, connectShard, takeOnlyTarget, wrongUse } from './reach.ts';
import { type Member, type Place, planSpread, type SpreadAction } from './spread-plan.ts';

const HOST = /^(?:[A-Za-z0-9._-]+|[0-9A-Fa-f:.]+)$/;
const POLL_MS = 250;
/** Longest time for a change of members, and for which the shards may be out of reach. */
const PATIENCE_MS = 60_000;

const clientPortOf = ({ plainPort, tlsPort }: Place): number => plainPort || tlsPort;
const addressText = (place: Place): string =>
  `${endpointText({ host: place.host, port: place.peerPort })}/${clientPortOf(place)}`;

/** Finds the shards through any member seen so far, since the one that was named may move away. */
class Watch {
  readonly target: RespAddress;
  #known: readonly RespAddress[];

  constructor(target: RespAddress) {
    this.target = target;
    this.#known = [target];
  }

  async reports(): Promise<ShardReport[]> {
    let error: unknown;
    for (const address of this.#known) {
      try {
        const reports = await askShards(address);
        const members = reports.flatMap((report) => report.members.filter(({ health }) => health === 'online'));
        this.#known = [address, ...members.map((member) => addressOfMember(this.target, member))];
        return reports;
      } catch (thrown) {
        error = thrown;
      }
    }
    throw error;
  }

  /** Repeats `attempt` until it returns true. Gives up once it has thrown for PATIENCE_MS. Returns the last report. */
  async until(shard: string, attempt: (report: ShardReport) => boolean | Promise<boolean>): Promise<ShardReport> {
    for (let soundMs = performance.now(); ; await pause(POLL_MS)) {
      try {
        const report = (await this.reports()).find(({ name }) => name === shard);
        if (report === undefined || report.leader === 0) throw new Error('it has no leader that answers');
        if (await attempt(report)) return report;
        soundMs = performance.now();
      } catch (thrown) {
        if (performance.now() - soundMs > PATIENCE_MS)
          throw new OperationalError('PEER', `shard ${shard}: ${errorText(thrown)}`, { cause: thrown });
      }
    }
  }

  /** Sends the command to the leader until `isDone`: a reply may be lost, or another change under way. */
  change(shard: string, args: readonly string[], isDone: (report: ShardReport) => boolean): Promise<ShardReport> {
    return this.until(shard, async (report) => {
      if (isDone(report)) return true;
      await this.atLeader(report, (leader) => leader.ask('HOLDFAST', ...args)); // at most 3: subcommand, name and address
      return false;
    });
  }

  /** Asks the shard's leader until it has answered. */
  async askLeader<Result>(shard: string, ask: (leader: RespClient) => Promise<Result>): Promise<Result> {
    let result!: Result;
    await this.until(shard, async (report) => {
      result = await this.atLeader(report, ask);
      return true;
    });
    return result;
  }

  async atLeader<Result>(report: ShardReport, ask: (leader: RespClient) => Promise<Result>): Promise<Result> {
    using leader = await connectShard(this.target, report);
    leader.limitSilence(PATIENCE_MS);
    return await ask(leader);
  }
}

async function startMember(command: string, { shard, to }: SpreadAction, join: string): Promise<void> {
  const env = {
    ...process.env,
    SHARD: shard,
    NODE: to.name,
    HOST: to.host,
    PORT: String(to.plainPort),
    TLS_PORT: String(to.tlsPort),
    PEER_PORT: String(to.peerPort),
    JOIN: join,
  };
  const [code, signal] = (await once(spawn(command, { shell: true, stdio: 'inherit', env }), 'exit')) as unknown[];
  if (code !== 0)
    throw new OperationalError(
      'CONFIG',
      `--start ended with ${String(code ?? signal)}; start ${to.name} yourself, or undo the step: holdfast removenode ${to.name} --to ${join}`,
    );
}

async function carryOut(watch: Watch, action: SpreadAction, start: string | undefined): Promise<void> {
  const { shard, from, to } = action;
  const member = ({ members }: ShardReport, { name }: Place) => members.find((each) => each.name === name);
  const size = (await watch.askLeader(shard, membersAt)).length;
  const added = await watch.change(
    shard,
    ['ADDNODE', to.name, addressText(to)],
    (now) => member(now, to) !== undefined,
  );
  const join = endpointText(endpointOf(leaderOf(added)!, watch.target.tls !== undefined));
  print(
    `${shard}: added ${to.name}. If this command is interrupted, finish the step once ${to.name} votes: holdfast removenode ${from.name} --to ${join}, then holdfast resize ${size}`,
  );
  if (start !== undefined) await startMember(start, action, join);
  else
    print(
      `${shard}: on ${to.host}, give FILE the lines "shard ${shard}", "node-id ${to.name}", "port ${to.plainPort}"` +
        `${to.tlsPort === 0 ? '' : `, "tls-port ${to.tlsPort}"`} and "peer-port ${to.peerPort}", then run: ` +
        `holdfast start FILE, with ${to.name}=${addressText(to)} added to its peers; or holdfast init FILE --join ${join} && holdfast serve FILE`,
    );
  await watch.until(shard, (now) => member(now, to)?.health === 'online');
  await watch.change(shard, ['REMOVENODE', from.name], (now) => member(now, from) === undefined);
  // ADDNODE has raised the size. Under holdfast start, the removed node would use that room to join again.
  await watch.askLeader(shard, (leader) => leader.ask('HOLDFAST', 'RESIZE', String(size)));
  print(`${shard}: ${to.name} on ${to.host} has replaced ${from.name} on ${from.host}, which stops by itself`);
}

function demandHealth(reports: readonly ShardReport[]): void {
  for (const { name, leader, members } of reports) {
    const unwell = members.find(({ health }) => health !== 'online');
    const error =
      leader === 0 ? 'has no leader that answers' : unwell && `has a member that is down or joining, ${unwell.name}`;
    if (error !== undefined) throw new OperationalError('PEER', `shard ${name} ${error}; fix that first`);
  }
}

/** Asks the leaders, since reports name only members that serve clients. */
async function witnesses(watch: Watch, reports: readonly ShardReport[]): Promise<Member[]> {
  const found: Member[] = [];
  for (const report of reports) {
    for (const { hasData, name, host, clientPort, peerPort } of await watch.atLeader(report, membersAt))
      if (!hasData)
        found.push({ shard: report.name, place: { name, host, plainPort: clientPort, tlsPort: 0, peerPort } });
  }
  return found;
}

export async function spreadShards(args: readonly string[]): Promise<void> {
  const rest = [...args];
  const firstOption = rest.findIndex((arg) => arg.startsWith('--'));
  const hosts = rest.splice(0, firstOption < 0 ? rest.length : firstOption);
  const wrong = hosts.find((host) => !HOST.test(host) || /^[^:]*:\d+$/.test(host));
  if (wrong !== undefined) throw wrongUse(`'${wrong}' is not a machine's name or address; give it without a port`);
  const [isApplied, start] = [takeFlag(rest, 'apply'), takeOption(rest, 'start')];
  if (start !== undefined && !isApplied) throw wrongUse('--start needs --apply');
  const watch = new Watch(await takeOnlyTarget(rest, 'spread'));
  const reports = await watch.reports();
  demandHealth(reports);
  const actions = planSpread(reports, hosts, await witnesses(watch, reports));
  if (actions.length === 0) return print('the members are spread evenly; nothing to do');
  const rows = actions.map(({ shard, from, to }) => [shard, from.name, addressText(from), to.name, addressText(to)]);
  print(tableText([['shard', 'member', 'at', 'becomes', 'at'], ...rows]));
  if (!isApplied) return print('nothing was changed; add --apply to carry this out');
  for (const action of actions) await carryOut(watch, action, start);
}
