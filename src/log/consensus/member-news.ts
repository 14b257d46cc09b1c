// Distributor of news about the members: tells the transport whom to connect with, the engine the addresses, peers the
// committed configuration, and this node that it was removed.
//
// What must hold:
// - [removal-committed] Peers and the operator are notified of a removal only after a committed configuration says so.
import {
  encodeHistory,
  isMemberOf,
  type Configuration,
  type ConfigurationAt,
  type MemberAddress,
} from '../../base/configuration.ts';
import type { Clock } from '../../base/interfaces/clock.ts';
import type { ConsensusLink } from '../../base/interfaces/link.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import type { Transport } from '../../base/interfaces/transport.ts';
import type { HandshakeRefusal } from '../../base/refusals/handshake.ts';
import type { RaftNode } from '../raft/raft.ts';
import { PeerAddresses } from './peer-addresses.ts';
import { encodeConfigurationNews } from './peer-message.ts';

/** Name in the log store of the configurations that the log may fall back to. */
export const CONFIGURATIONS = 'configurations';
/** Time for which a removed member stays connected, to hear of its removal. */
const PARTING_MS = 3000;
const NO_BODY: readonly Uint8Array[] = [];

export interface MemberNewsOptions {
  readonly id: number;
  readonly raft: RaftNode;
  readonly transport: Transport;
  readonly link: ConsensusLink;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns the operator's own address for a member, if configured, instead of the log's. */
  readonly localAddress: (member: MemberAddress) => MemberAddress;
  readonly onMembers?: (configuration: Configuration) => void;
}

export class MemberNews {
  readonly addresses: PeerAddresses;
  readonly #options: MemberNewsOptions;
  #committedIndex: number;
  #removal: string | undefined;

  constructor(options: MemberNewsOptions) {
    this.#options = options;
    this.addresses = new PeerAddresses(options.raft);
    this.#committedIndex = this.addresses.newest.index;
  }

  name(id: number): string {
    return this.addresses.find(id)?.name ?? String(id);
  }

  /** Members of the configuration in force. */
  get members(): MemberAddress[] {
    return this.#options.raft.configuration.members.map(this.#options.localAddress);
  }

  /** Reason for this node to stop: it is no longer a member. */
  get removal(): string | undefined {
    return this.#removal;
  }

  start(): void {
    this.#announce();
    this.#checkSelf();
  }

  /** Returns the value to write to disk with the entries that changed the configurations. */
  changed(configurations: readonly ConfigurationAt[]): Iterable<readonly [string, Uint8Array]> {
    this.#announce();
    return [[CONFIGURATIONS, encodeHistory(configurations)]];
  }

  /** Handles a new commit index. */
  committed(): void {
    if (this.addresses.newest.index !== this.#committedIndex) this.#newest();
  }

  /** Handles a peer's message that this configuration is committed. */
  update(at: ConfigurationAt): void {
    if (this.addresses.update(at)) this.#newest();
  }

  /** Notifies a peer of the newest committed configuration, which it may have missed. */
  meet(peer: number): void {
    const { newest } = this.addresses;
    if (newest.index > 0) this.#options.transport.send(peer, encodeConfigurationNews(newest), NO_BODY);
  }

  refused({ code, text }: HandshakeRefusal): void {
    if (code === 'removed') this.#removal ??= text;
  }

  tick(): void {
    if (this.addresses.forget(this.#options.clock.monotonicMs())) this.#announce();
  }

  /** Handles a newer committed configuration. */
  #newest(): void {
    const { clock, logger, id } = this.#options;
    const { index, configuration } = this.addresses.newest;
    this.#committedIndex = index;
    const { voters, outgoing, learners } = configuration;
    const names = (ids: readonly number[]): string => ids.map((one) => this.name(one)).join(' ');
    logger.info(
      { index, voters: names(voters), outgoing: names(outgoing), learners: names(learners) },
      'the members of the cluster changed',
    );
    for (const member of this.#known) {
      if (member.id === id || isMemberOf(configuration, member.id) || !this.addresses.isRemoved(member.id)) continue;
      this.addresses.parts(member, clock.monotonicMs() + PARTING_MS);
      this.meet(member.id);
    }
    this.#announce();
    this.#checkSelf();
    this.#options.onMembers?.(configuration);
  }

  /** Members as last told to the transport. */
  #known: readonly MemberAddress[] = [];

  #announce(): void {
    const { transport, link, id, localAddress } = this.#options;
    this.#known = this.addresses.all.map(localAddress);
    transport.setPeers(
      new Map(
        this.#known
          .filter((member) => member.id !== id)
          .map(({ id: peer, name, host, peerPort }) => [peer, { name, host, port: peerPort }]),
      ),
    );
    link.send({ type: 'members', members: this.members });
  }

  #checkSelf(): void {
    const index = this.addresses.removedAt(this.#options.id);
    if (index > 0)
      this.#removal ??= `entry ${index} of the log says that this node is no member of the cluster any more`;
  }
}
