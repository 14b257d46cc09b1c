// Asks the nodes of another cluster the questions that a standby and its primary have for each other.
import { OperationalError } from '../../../base/errors.ts';
import { begun, type Job } from '../../../base/job.ts';
import { mayLackStartTls } from '../../../base/machine-version.ts';
import type { RespValue } from '../../../resp/reply-parser.ts';
import type { ServerHost } from '../../../server/host.ts';
import type { Connection } from '../../../server/links/connection.ts';
import type { PulledPage } from '../machine/api.ts';
import { type StandbyReport, isStandbyReport, isPageHead, type OtherCluster } from '../machine/state.ts';

const CONNECT_MS_MAX = 3000;
/** Longest time without a byte. A link asks many times a second, and a node answers within a few elections. */
const SILENCE_MS_MAX = 15_000;

type Dialler = Pick<ServerHost, 'engine' | 'options'>;

/**
 * Facts about the other cluster that decide how its link is protected. A cluster whose version is not known has been a
 * standby of this one, and so has at least its version.
 */
export type LinkFacts = Pick<OtherCluster, 'isTls' | 'machineVersion'>;

/** Lets the other node be silent this much longer than usual, from now on. */
export const allowSilence = (remote: Connection, moreMs: number): void =>
  remote.limitSilence(SILENCE_MS_MAX + Math.ceil(moreMs));

/** Connects and logs in for the time of `use`. */
export function* withNode<Result>(
  { engine, options: { config, dial } }: Dialler,
  address: string,
  { isTls, machineVersion = engine.machine.version }: LinkFacts,
  use: (remote: Connection) => Job<Result>,
): Job<Result> {
  if (dial === undefined) throw new OperationalError('CONFIG', 'this node cannot connect to other clusters');
  const { 'standby-user': user, 'standby-password': password } = config.values;
  const login = { user: user === '' ? undefined : user, password, passwordFrom: 'the directive standby-password' };
  const remote = dial(address, {
    isTls,
    login,
    mayBeOlder: mayLackStartTls(machineVersion),
    connectMsMax: CONNECT_MS_MAX,
    silenceMsMax: SILENCE_MS_MAX,
  });
  try {
    return yield* use(remote);
  } finally {
    remote.close();
  }
}

/** Returns the result at the first address that gives one. Throws the errors of all. */
export function* withAnyNode<Result>(
  server: Dialler,
  addresses: readonly string[],
  facts: LinkFacts,
  use: (remote: Connection) => Job<Result>,
): Job<Result> {
  const problems: string[] = [];
  for (const address of addresses) {
    try {
      return yield* withNode(server, address, facts, use);
    } catch (thrown) {
      if (!(thrown instanceof OperationalError)) throw thrown;
      problems.push(thrown.message);
    }
  }
  throw new OperationalError(
    'PEER',
    [...new Set(problems)].sort().join('. ').replaceAll('?. ', '? ') || 'no address of the other cluster is known',
  );
}

/** Error reply of the other cluster. */
export class Refusal extends OperationalError {
  /** Error prefix of the reply, such as NOAUTH. */
  readonly errorPrefix: string;

  constructor(address: string, subcommand: string, text: string) {
    const hint = /^(NOAUTH|NOPERM) /.test(text) ? ' (see the directives standby-user and standby-password)' : '';
    super('PEER', `${address} answered HOLDFAST ${subcommand} with: ${text}${hint}`);
    this.errorPrefix = text.split(' ', 1)[0]!;
  }
}

/** Sends a subcommand of HOLDFAST at once. The job waits for the reply, and throws if that is an error. */
export function send(remote: Connection, args: ReadonlyArray<string | number>): Job<RespValue> {
  return begun((done) =>
    remote.ask(['HOLDFAST', ...args], (reply) => {
      const isRefused = !(reply instanceof OperationalError) && reply.kind === 'error';
      done(isRefused ? new Refusal(remote.address, String(args[0]), reply.text) : reply);
    }),
  );
}

const malformed = (address: string): OperationalError =>
  new OperationalError('PEER', `${address} did not answer like a Holdfast node`);

export function jsonIn<T>(address: string, reply: RespValue | undefined, isValid: (value: unknown) => value is T): T {
  if (reply?.kind !== 'bulk') throw malformed(address);
  let value: unknown;
  try {
    value = JSON.parse(Buffer.from(reply.bytes).toString());
  } catch {
    throw malformed(address);
  }
  if (!isValid(value)) throw malformed(address);
  return value;
}

/** Throws if the node is of another cluster than `id`. */
export function* reportOf(remote: Connection, id?: string): Job<StandbyReport> {
  const report = jsonIn(remote.address, yield* send(remote, ['FOLLOWING']), isStandbyReport);
  if (id === undefined || report.cluster === id) return report;
  throw new OperationalError('PEER', `${remote.address} is a node of cluster ${report.cluster}, not of ${id}`);
}

/** Asks for pages at once, so that they can travel while earlier ones are logged. The job returns at least one. */
export function pagesOf(remote: Connection, request: ReadonlyArray<string | number>): Job<PulledPage[]> {
  return pagesIn(remote, send(remote, ['PULL', ...request]));
}

function* pagesIn(remote: Connection, asked: Job<RespValue>): Job<PulledPage[]> {
  const reply = yield* asked;
  if (reply.kind !== 'array' || reply.items.length === 0) throw malformed(remote.address);
  const pages: PulledPage[] = [];
  for (let i = 0; i < reply.items.length; i += 2) {
    const commands = reply.items[i + 1];
    if (commands?.kind !== 'bulk') throw malformed(remote.address);
    pages.push({ head: jsonIn(remote.address, reply.items[i], isPageHead), commands: commands.bytes });
  }
  return pages;
}
