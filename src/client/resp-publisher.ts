// Publisher over client connections. Publishes through the node beside the snapshotter or, if that one cannot,
// another member. Reports to all, so that INFO is right everywhere and any member can take BGSAVE.
import { backupPolicyFrom, strictestPolicy } from '../base/backup-policy.ts';
import { isCount } from '../base/checks.ts';
import { OperationalError, errorText } from '../base/errors.ts';
import { greatest, least } from '../base/extremes.ts';
import type { Logger } from '../base/interfaces/logger.ts';
import type {
  OtherSnapshotter,
  PublishedSnapshot,
  Publisher,
  SnapshotterOrders,
  SnapshotterProgress,
} from '../base/interfaces/publisher.ts';
import { linkCodeOf } from '../base/refusals/frozen-link.ts';
import { snapshotterProof } from '../base/snapshotter-login.ts';
import type { RespValue } from '../resp/reply-parser.ts';
import { openLink } from './link.ts';
import { CommandRefused, errorOf, passwordOf, type RespAddress, RespClient, textOf, type Arg } from './resp-client.ts';

/** Longest wait for an answer. A publish waits for a majority; a slower node won't answer at all. */
const ANSWER_MS_MAX = 30_000;
/** Longest wait of a report. Later answers count with the next one. */
const REPORT_MS_MAX = 1000;
/** Validity of a member's orders after its last answer. */
const ORDERS_MS_MAX = 30_000;
/** A member whose last answer is this much older than another's may hang. */
const SILENT_MS = 3 * REPORT_MS_MAX;
const MOVED = /^MOVED \d+ (.+):(\d+)$/;
const LOCKED_OUT = /^(NOAUTH|NOPERM) /;
const LOGIN = ['HOLDFAST', 'SNAPSHOTTERLOGIN'];

export class RespPublisher implements Publisher {
  /** Members by address and login, in order of preference. */
  #members = new Map<string, Member>();
  readonly #logger: Logger;
  readonly #name: string;
  readonly #secrets: readonly string[];
  readonly #key: string | undefined;
  #silent = false;
  /** True during a stop, in which it is no news that no node answers. */
  isStopping = false;

  /** `name`: this snapshotter's. `secrets`: the cluster's, which it tries before the login in an address. `key`: its node's, for members that refuse that login. */
  constructor(
    addresses: readonly RespAddress[],
    logger: Logger,
    name: string,
    secrets: readonly string[] = [],
    key?: string,
  ) {
    this.#key = key;
    this.#secrets = secrets;
    this.#logger = logger;
    this.#name = name;
    this.setAddresses(addresses);
  }

  /** Replaces the members, the preferred one first. Connections with the same address and login stay. */
  setAddresses(addresses: readonly RespAddress[]): void {
    const before = this.#members;
    this.#members = new Map();
    for (const address of addresses) {
      const { path = '', host, port, user = '' } = address;
      const key = JSON.stringify([path, host, port, user, passwordOf(address)]);
      this.#members.set(
        key,
        before.get(key) ?? {
          address,
          publishing: this.#connectionTo(address),
          reporting: new Reporting(this.#connectionTo(address)),
        },
      );
    }
    for (const [key, member] of before) if (!this.#members.has(key)) close(member);
  }

  #connectionTo(address: RespAddress): Connection {
    return new Connection(address, this.#secrets, this.#key);
  }

  async publish({
    index,
    term,
    manifestKey,
    manifestSha256,
    digest,
  }: PublishedSnapshot): Promise<'published' | 'stale'> {
    const args = ['HOLDFAST', 'PUBLISH', index, term, manifestKey, manifestSha256, digest];
    let error = errorOf(await this.#askAny(args));
    const moved = error === undefined ? null : MOVED.exec(error);
    if (moved !== null) {
      // The first member is the snapshotter's own node, whose password may hold nowhere else.
      const { user, password, tls } = [...this.#members.values()].at(-1)!.address;
      const elsewhere = this.#connectionTo({ host: moved[1]!, port: Number(moved[2]), user, password, tls });
      try {
        error = errorOf(await elsewhere.ask(args));
      } finally {
        elsewhere.close();
      }
    }
    if (error === undefined) return 'published';
    if (linkCodeOf(error) === 'stale') return 'stale';
    throw new OperationalError('PEER', `HOLDFAST PUBLISH was answered with: ${error}`);
  }

  /**
   * Asks the members in turn, the silent ones last. If an earlier one published without answering, the repeated publish
   * is stale. A refusal may be one member's alone: a member with a full disk even waits for this snapshot to get space.
   */
  async #askAny(args: readonly Arg[]): Promise<RespValue> {
    let last: unknown;
    let refusal: RespValue | undefined;
    const members = [...this.#members.values()];
    const isSilent = ({ reporting }: Member): boolean =>
      members.some((other) => other.reporting.answeredMs > reporting.answeredMs + SILENT_MS);
    for (const member of members.toSorted((a, b) => Number(isSilent(a)) - Number(isSilent(b)))) {
      // The caller retries after a refusal, which is sooner than the timeout of a member that hangs.
      if (refusal !== undefined && isSilent(member)) continue;
      try {
        const reply = await member.publishing.ask(args);
        const error = errorOf(reply);
        if (error === undefined || MOVED.test(error) || linkCodeOf(error) === 'stale') return reply;
        if (error.startsWith('LOGONLY ')) last ??= new OperationalError('PEER', error);
        else refusal ??= reply;
      } catch (thrown) {
        last = thrown;
      }
    }
    if (refusal === undefined) throw last;
    return refusal;
  }

  async report(progress: SnapshotterProgress): Promise<SnapshotterOrders> {
    const json = JSON.stringify({ name: this.#name, ...progress });
    const beganMs = performance.now();
    const reporting = [...this.#members.values()].map((member) => member.reporting);
    await within(REPORT_MS_MAX, Promise.all(reporting.map((member) => member.report(json))));
    const recent = reporting.filter(({ answeredMs }) => answeredMs > beganMs - ORDERS_MS_MAX);
    if (recent.length === 0) {
      const reason = reporting.find(({ fault: error }) => error !== '')?.fault ?? 'none has answered yet';
      if (!this.#silent && !this.isStopping)
        this.#logger.warn({ reason }, 'no node answers the snapshotter; it keeps retrying');
      this.#silent = true;
      throw new OperationalError('PEER', reason);
    }
    this.#silent = false;
    const others = othersOf(recent);
    const logBytesMax = least(recent.map(({ orders }) => orders.logBytesMax ?? 0));
    const dueIndex = greatest(recent.map(({ orders }) => orders.dueIndex ?? 0));
    const isForRestart = recent.every(({ orders }) => orders.dueIndex !== dueIndex || orders.isForRestart === true);
    const publishedIndex = greatest(recent.map(({ orders }) => orders.publishedIndex ?? 0));
    // A node that no longer answers has finished its stop.
    const archiveIndexes = recent.flatMap(({ orders, fault: error, answeredMs }) =>
      error === '' && answeredMs > beganMs - REPORT_MS_MAX ? (orders.archiveIndex ?? []) : [],
    );
    const policy = strictestPolicy(recent.flatMap(({ orders }) => orders.policy ?? []));
    return {
      snapshotIndexMin: greatest(recent.map(({ orders }) => orders.snapshotIndexMin)),
      ...(dueIndex > 0 && { dueIndex }),
      ...(dueIndex > 0 && isForRestart && { isForRestart }),
      ...(logBytesMax > 0 && { logBytesMax }),
      ...(publishedIndex > 0 && { publishedIndex }),
      ...(others.length > 0 && { others }),
      ...(archiveIndexes.length > 0 && { archiveIndex: greatest(archiveIndexes) }),
      ...(policy && { policy }),
    };
  }

  close(): void {
    for (const member of this.#members.values()) close(member);
  }
}

/** Returns the newest that any member knows of each other snapshotter. */
function othersOf(members: readonly Reporting[]): OtherSnapshotter[] {
  const nowMs = performance.now();
  const all = members.flatMap(({ orders: { others = [] }, answeredMs }) =>
    others.map((other) => ({ ...other, silentMs: other.silentMs + nowMs - answeredMs })),
  );
  return [...new Map(all.sort((a, b) => b.silentMs - a.silentMs).map((other) => [other.name, other])).values()];
}

interface Member {
  readonly address: RespAddress;
  readonly publishing: Connection;
  readonly reporting: Reporting;
}

function close({ publishing, reporting }: Member): void {
  publishing.close();
  reporting.close();
}

/** Connection to a member, opened again for the next command if it is lost. */
class Connection {
  readonly #address: RespAddress;
  readonly #secrets: readonly string[];
  readonly #key: string | undefined;
  #client: RespClient | undefined;
  #closed = false;

  constructor(address: RespAddress, secrets: readonly string[], key: string | undefined) {
    this.#key = key;
    this.#address = address;
    this.#secrets = secrets;
  }

  async ask(args: readonly Arg[]): Promise<RespValue> {
    if (this.#client?.closed !== false) this.#client = await this.#open();
    const reply = await this.#send(this.#client, args);
    const byKey = LOCKED_OUT.test(errorOf(reply) ?? '') ? await this.#byKey() : undefined;
    return byKey === undefined ? reply : this.#send((this.#client = byKey), args);
  }

  async #send(client: RespClient, args: readonly Arg[]): Promise<RespValue> {
    // `close()` was called while connecting: drop the connection; the request fails as if it had broken.
    if (this.#closed) client.close();
    const reply = await answerOf(client, args);
    // A member that was loading may take the secret on the next connection.
    if (LOCKED_OUT.test(errorOf(reply) ?? '')) client.close();
    return reply;
  }

  /** A cluster without a secret is on one machine, and has an alert for that. Release 0.17 takes the secret too. */
  async #open(): Promise<RespClient> {
    const secrets = this.#secrets;
    if (secrets.length > 0)
      return (await this.#bySecret(secrets)) ?? (await openLink(this.#address, { secrets })).client;
    try {
      return await RespClient.connect(this.#address);
    } catch (thrown) {
      const byKey = thrown instanceof CommandRefused ? await this.#byKey() : undefined;
      if (byKey === undefined) throw thrown;
      return byKey;
    }
  }

  /** Comes after the password, since a member that lacks the key notes a failed login. */
  async #byKey(): Promise<RespClient | undefined> {
    return this.#key === undefined ? undefined : await this.#bySecret([this.#key]);
  }

  /**
   * Returns undefined if the member takes none of the secrets: it may have no data. The other
   * login then needs a new connection, since a member with too many clients closes this one.
   */
  async #bySecret(secrets: readonly string[]): Promise<RespClient | undefined> {
    const { client } = await openLink({ ...this.#address, user: undefined, password: '' }, { secrets: this.#secrets });
    for (const secret of secrets) {
      const challenge = await answerOf(client, LOGIN);
      if (errorOf(challenge) !== undefined) break;
      const verdict = await answerOf(client, [...LOGIN, snapshotterProof(secret, textOf(challenge))]);
      if (errorOf(verdict) === undefined) return client;
    }
    client.close();
    return undefined;
  }

  close(): void {
    this.#closed = true;
    this.#client?.close();
  }
}

/** Sends a command, and closes the connection if no answer comes. */
async function answerOf(client: RespClient, args: readonly Arg[]): Promise<RespValue> {
  const timer = setTimeout(() => client.close(), ANSWER_MS_MAX);
  try {
    return await client.sendNow(args);
  } finally {
    clearTimeout(timer);
  }
}

/** Reports to one member, one at a time. */
class Reporting {
  readonly #connection: Connection;
  #busy = false;
  orders: SnapshotterOrders = { snapshotIndexMin: 0 };
  /** Monotonic. */
  answeredMs = -Infinity;
  /** Reason why the last report failed. */
  fault = '';

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** Never rejects. Skips the report if an earlier one is under way. */
  async report(json: string): Promise<void> {
    if (this.#busy) return;
    this.#busy = true;
    try {
      const reply = await this.#connection.ask(['HOLDFAST', 'SNAPSHOTTER', json]);
      const error = errorOf(reply);
      if (error !== undefined) throw new OperationalError('PEER', `HOLDFAST SNAPSHOTTER was answered with: ${error}`);
      this.orders = ordersFrom(textOf(reply));
      this.answeredMs = performance.now();
      this.fault = '';
    } catch (thrown) {
      if (!(thrown instanceof OperationalError)) throw thrown;
      this.fault = thrown.message;
    } finally {
      this.#busy = false;
    }
  }

  close(): void {
    this.#connection.close();
  }
}

function ordersFrom(json: string): SnapshotterOrders {
  let orders: unknown;
  try {
    orders = JSON.parse(json);
  } catch (thrown) {
    throw new OperationalError('PEER', `HOLDFAST SNAPSHOTTER was answered with invalid JSON: ${errorText(thrown)}`);
  }
  const { snapshotIndexMin, dueIndex, isForRestart, logBytesMax, publishedIndex, others, archiveIndex, policy } =
    (orders ?? {}) as Partial<Record<keyof SnapshotterOrders, unknown>>;
  return {
    snapshotIndexMin: typeof snapshotIndexMin === 'number' ? snapshotIndexMin : 0,
    dueIndex: typeof dueIndex === 'number' ? dueIndex : 0,
    isForRestart: isForRestart === true,
    logBytesMax: typeof logBytesMax === 'number' ? logBytesMax : 0,
    publishedIndex: isCount(publishedIndex) ? publishedIndex : 0,
    others: Array.isArray(others) ? (others as OtherSnapshotter[]) : [],
    ...(isCount(archiveIndex) && { archiveIndex }),
    policy: backupPolicyFrom(policy),
  };
}

async function within(ms: number, promise: Promise<unknown>): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<void>((resolve) => {
    timer = setTimeout(resolve, ms);
  });
  try {
    await Promise.race([promise, late]);
  } finally {
    clearTimeout(timer);
  }
}
