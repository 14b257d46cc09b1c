// Cluster that already exists, of Holdfast or anything else that speaks Redis. Its operator's commands stop and start a
// node.
import { spawn } from 'node:child_process';
import { OperationalError } from '../../base/errors.ts';
import { parseAddress, RespClient, textOf } from '../../client/resp-client.ts';
import type { Member } from './client.ts';
import type { Cluster } from './nodes.ts';

const ANSWER_MS_MAX = 2000;

export interface TargetCommands {
  readonly start: string;
  readonly stop: string;
}

async function ask(member: Member, ...args: readonly string[]): Promise<string> {
  const reply = await RespClient.during({ ...member, password: '' }, ANSWER_MS_MAX, (client) => client.ask(...args));
  return textOf(reply.kind === 'array' ? reply.items[0]! : reply);
}

export class Target implements Cluster {
  readonly members: readonly Member[];
  readonly serving: readonly Member[];
  /** The cluster has no directories here. */
  readonly names: readonly string[] = [];
  readonly #commands: TargetCommands | undefined;
  /** Running commands, which end with the run. */
  readonly #running = new Set<ReturnType<typeof spawn>>();

  private constructor(members: readonly Member[], commands: TargetCommands | undefined) {
    this.members = members;
    this.serving = members;
    this.#commands = commands;
  }

  /** Requires an empty cluster: old data would be taken for answers of the run, and overwritten. */
  static async of(addresses: string, commands: TargetCommands | undefined): Promise<Target> {
    const members = addresses.split(',').map((address) => parseAddress(address.trim(), ''));
    for (const member of members) {
      if ((await ask(member, 'DBSIZE')) !== '0')
        throw new OperationalError(
          'CONFIG',
          `command line: --target: ${member.host}:${member.port} has keys; use an empty cluster`,
        );
    }
    const isHoldfast = await ask(members[0]!, 'HOLDFAST', 'STATUS').then(
      () => true,
      () => false,
    );
    return new Target(
      members.map(({ host, port }) => ({ host, port, takesReplicas: isHoldfast })),
      commands,
    );
  }

  nameOf(node: number): string {
    const { host, port } = this.members[node]!;
    return `${host}:${port}`;
  }

  async leader(): Promise<number | undefined> {
    // A member that takes writes may call itself a master without leading.
    const askRole = (member: Member): Promise<string> =>
      member.takesReplicas === true ? ask(member, 'INFO', 'raft') : ask(member, 'ROLE');
    const answers = await Promise.all(this.members.map((member) => askRole(member).catch(() => '')));
    const leader = answers.findIndex((answer) => /^(master|raft_state:leader)\r?$/m.test(answer));
    return leader < 0 ? undefined : leader;
  }

  stop(node: number): Promise<void> {
    return this.#run('stop', node);
  }

  start(node: number): Promise<void> {
    return this.#run('start', node);
  }

  end(): Promise<void> {
    for (const child of this.#running) child.kill();
    return Promise.resolve();
  }

  async #run(which: keyof TargetCommands, node: number): Promise<void> {
    const command = this.#commands![which];
    const { host, port } = this.members[node]!;
    const other = this.members[(node + 1) % this.members.length]!;
    const child = spawn('/bin/sh', ['-c', command], {
      stdio: ['ignore', 'ignore', 'pipe'],
      env: { ...process.env, HOST: host, PORT: String(port), OTHER_HOST: other.host, OTHER_PORT: String(other.port) },
    });
    this.#running.add(child);
    let said = '';
    child.stderr.on('data', (chunk: Buffer) => (said = `${said}${chunk.toString()}`.slice(-1000)));
    // Wait for `exit`, not `close`: a server that the command leaves running keeps its output open.
    const code = await new Promise<number | null>((resolve, reject) =>
      child.once('error', reject).once('exit', resolve),
    );
    this.#running.delete(child);
    child.stderr.destroy();
    if (code !== 0)
      throw new OperationalError('CONFIG', `--${which} exited with ${code} for ${host}:${port}: ${said.trim()}`);
  }
}
