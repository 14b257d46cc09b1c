// Keeps each member's profile: its memory ceiling, its memory for a script, the addresses that it announces, and how
// long it keeps subscribers without a leader.
// Members exchange all profiles that they know each second, and keep them in their data directories. Message and file
// are JSON:
//   {cluster, from, profiles: [{id, sinceMs, ceilingBytes?, ceilingLimit?, usualCeilingBytes?, scriptBytes?, announced?,
//                               leaderlessMs?}]}
//
// What must hold:
// - The profile of a member that is down stays in force, also on nodes that start meanwhile.
// - A connected member's own report counts. Of two reports about any other member, the later one counts.
// - While no profile has any content, nothing is sent.
// - Apply never depends on a profile.
import { isCount } from '../base/checks.ts';
import type { MemberAddress } from '../base/configuration.ts';
import type { Endpoint } from '../base/endpoint.ts';
import { errorText, OperationalError } from '../base/errors.ts';
import {
  type Announced,
  announcedOf,
  type Audience,
  clientAddressOf,
  endpointOf,
  isAnnounced,
  shownAddress,
} from './announced.ts';
import type { ServerHost } from './host.ts';
import { jsonCodec, type Topic } from './peer-topics.ts';
import { LEADERLESS_MS, leaderlessMsOf } from './pubsub/gaps.ts';

type Host = Pick<ServerHost, 'ceiling' | 'group' | 'log' | 'monotonicMs' | 'options' | 'questions' | 'wallMs'>;

export interface Profile {
  /** Raft id. */
  readonly id: number;
  /** Member's wall time when it started, or changed the profile. */
  readonly sinceMs: number;
  readonly ceilingBytes?: number | undefined;
  /** Reason for the ceiling: a TierLimit, or `largest-value` if that lowers it. */
  readonly ceilingLimit?: string | undefined;
  /** Set while fragmentation lowers `ceilingBytes`: the ceiling without it. */
  readonly usualCeilingBytes?: number | undefined;
  readonly scriptBytes?: number | undefined;
  readonly announced?: Announced | undefined;
  /** Time for which the member keeps its subscribers without a leader, if that is longer than usual. */
  readonly leaderlessMs?: number | undefined;
}

interface Profiles {
  readonly cluster: string;
  readonly from: number;
  readonly profiles: readonly Profile[];
}

const PROFILES = jsonCodec(isProfiles);
const TOPIC: Topic<Profiles, Profiles> = { name: 'profiles', question: PROFILES, answer: PROFILES };
const FILE = 'profiles.json';
const EXCHANGE_MS = 1000;

const hasContent = (profile: Profile | undefined): boolean =>
  (profile?.ceilingBytes ?? profile?.scriptBytes ?? profile?.announced ?? profile?.leaderlessMs) !== undefined;

export class MemberProfiles {
  readonly #server: Host;
  readonly #profiles = new Map<number, Profile>();
  #connected: readonly number[] = [];
  #exchangedMs = -Infinity;
  /** Profiles of the other members, as the file has them. */
  #saved = '[]';

  constructor(server: Host) {
    this.#server = server;
    this.#load();
    server.questions.answerWith(TOPIC, (question) => {
      this.#receive(question);
      return this.#message([...this.#profiles.values()]);
    });
  }

  of(id: number): Profile | undefined {
    return this.#profiles.get(id);
  }

  /** Returns the address at which a client is told to reach a member of this cluster. */
  endpoint(member: Pick<MemberAddress, 'id' | 'host' | 'clientPort'>, audience: Audience, isTls: boolean): Endpoint {
    const { values } = this.#server.options.config;
    const real = { ...clientAddressOf(member, values), announced: this.of(member.id)?.announced };
    return endpointOf(shownAddress(real, audience, values), isTls);
  }

  /** Makes this node's profile anew, and notifies the others if it has changed. */
  renewOwn(): void {
    const { ceiling, options } = this.#server;
    const { nodeId: id, config } = options;
    const before = this.of(id);
    const leaderlessMs = leaderlessMsOf(config.values);
    const content = {
      ceilingBytes: ceiling.own.bytes || undefined,
      ceilingLimit: ceiling.own.limit,
      usualCeilingBytes: ceiling.own.usualBytes,
      scriptBytes: ceiling.ownScriptBytes || undefined,
      announced: announcedOf(config.values),
      leaderlessMs: leaderlessMs > LEADERLESS_MS ? leaderlessMs : undefined,
    };
    if (before !== undefined && JSON.stringify({ ...before, ...content }) === JSON.stringify(before)) return;
    this.#profiles.set(id, { id, sinceMs: this.#server.wallMs(), ...content });
    this.#exchange();
  }

  connected(nodes: readonly number[]): void {
    this.#connected = nodes;
    this.#server.ceiling.findLowest();
    this.#exchange();
  }

  isConnected(id: number): boolean {
    return id === this.#server.options.nodeId || this.#connected.includes(id);
  }

  cron(nowMs: number): void {
    if (nowMs - this.#exchangedMs >= EXCHANGE_MS) this.#exchange();
  }

  #exchange(): void {
    this.#exchangedMs = this.#server.monotonicMs();
    const known = [...this.#profiles.values()];
    if (this.#connected.length === 0 || !known.some(hasContent)) return;
    this.#server.questions.tell(TOPIC, this.#message(known), (id, answer) => {
      if (answer !== undefined) this.#receive(answer);
      else if (hasContent(this.of(id))) this.#take([{ id, sinceMs: this.#server.wallMs() }]);
    });
  }

  #receive(received: Profiles): void {
    const isNews = ({ id, sinceMs }: Profile): boolean => {
      const known = this.of(id);
      if (id === this.#server.options.nodeId) return false;
      if (known === undefined || id === received.from) return true;
      return sinceMs > known.sinceMs && !this.#connected.includes(id);
    };
    this.#take(received.profiles.filter(isNews));
  }

  #take(news: readonly Profile[]): void {
    const { ceiling, group, options } = this.#server;
    for (const profile of news) this.#profiles.set(profile.id, profile);
    for (const id of this.#profiles.keys())
      if (id !== options.nodeId && group.member(id) === undefined) this.#profiles.delete(id);
    ceiling.findLowest();
    this.#save();
  }

  #message(profiles: readonly Profile[]): Profiles {
    const { clusterId: cluster, nodeId: from } = this.#server.options;
    return { cluster, from, profiles };
  }

  get #file(): string {
    return `${this.#server.options.config.values.dir}/${FILE}`;
  }

  /** A node starts without the file too, and then learns the profiles from the other members. */
  #load(): void {
    const { clusterId, config, nodeId } = this.#server.options;
    try {
      if (!config.files.names(config.values.dir).includes(FILE)) return;
      const { cluster, profiles } = parseProfiles(Buffer.from(config.files.read(this.#file)).toString('utf8'));
      if (cluster !== clusterId) return;
      for (const profile of profiles) if (profile.id !== nodeId) this.#profiles.set(profile.id, profile);
      this.#saved = JSON.stringify(profiles);
    } catch (thrown) {
      this.#server.log.warn({ file: this.#file, error: errorText(thrown) }, "the members' profiles cannot be read");
    }
  }

  #save(): void {
    const { config, nodeId } = this.#server.options;
    const others = [...this.#profiles.values()].filter(({ id }) => id !== nodeId);
    const text = JSON.stringify(others);
    if (text === this.#saved) return;
    this.#saved = text;
    try {
      config.files.replace(this.#file, Buffer.from(`${PROFILES.encode(this.#message(others))}\n`));
    } catch (thrown) {
      this.#server.log.warn({ file: this.#file, error: errorText(thrown) }, "the members' profiles cannot be saved");
    }
  }
}

/** Throws if the text is malformed. */
function parseProfiles(text: string): Profiles {
  const value: unknown = JSON.parse(text.trim());
  if (isProfiles(value)) return value;
  throw new OperationalError('PEER', 'this is no valid list of profiles');
}

/** Fields of later releases are kept, and passed on. */
function isProfiles(value: unknown): value is Profiles {
  const { cluster, from, profiles } = Object(value) as Record<string, unknown>;
  return typeof cluster === 'string' && isCount(from) && Array.isArray(profiles) && profiles.every(isProfile);
}

function isProfile(value: unknown): value is Profile {
  const { id, sinceMs, ceilingBytes, usualCeilingBytes, scriptBytes, announced, leaderlessMs } = Object(
    value,
  ) as Record<string, unknown>;
  return (
    isCount(id) &&
    Number.isFinite(sinceMs) &&
    [ceilingBytes, usualCeilingBytes, scriptBytes].every(
      (bytes) => bytes === undefined || (isCount(bytes) && bytes > 0),
    ) &&
    (leaderlessMs === undefined || isCount(leaderlessMs)) &&
    (announced === undefined || isAnnounced(announced))
  );
}
