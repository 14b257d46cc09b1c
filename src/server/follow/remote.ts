// Connection to a node of another cluster, and the questions that following asks there.
import { OperationalError } from '../../base/errors.ts';
import type { PulledPage } from '../../commands/following/api.ts';
import { type FollowReport, isFollowReport, isPageHead } from '../../commands/following/state.ts';
import type { RespValue } from '../../resp/reply-parser.ts';

export interface Remote {
  readonly address: string;
  /** This machine's address on the connection. */
  readonly localHost: string;
  /** Resolves with an error reply too. Rejects if the connection is lost, or silent for too long. */
  ask(words: ReadonlyArray<string | number>): Promise<RespValue>;
  close(): void;
}

/** Connects and logs in as follow-user. */
export type Dial = (address: string, isTls: boolean) => Promise<Remote>;

/** Error reply of the other cluster. */
export class Refusal extends OperationalError {
  /** First word of the reply. */
  readonly word: string;

  constructor(address: string, subcommand: string, text: string) {
    const hint = /^(NOAUTH|NOPERM) /.test(text) ? ' (see the directives follow-user and follow-password)' : '';
    super('PEER', `${address} answered HOLDFAST ${subcommand} with: ${text}${hint}`);
    this.word = text.split(' ', 1)[0]!;
  }
}

/** Sends a subcommand of HOLDFAST, and rejects if the reply is an error. */
export async function tell(remote: Remote, words: ReadonlyArray<string | number>): Promise<RespValue> {
  const reply = await remote.ask(['HOLDFAST', ...words]);
  if (reply.kind === 'error') throw new Refusal(remote.address, String(words[0]), reply.text);
  return reply;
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

/** Rejects if the node is of another cluster than `id`. */
export async function reportOf(remote: Remote, id?: string): Promise<FollowReport> {
  const report = jsonIn(remote.address, await tell(remote, ['FOLLOWING']), isFollowReport);
  if (id === undefined || report.cluster === id) return report;
  throw new OperationalError('PEER', `${remote.address} is a node of cluster ${report.cluster}, not of ${id}`);
}

/** Resolves with at least one page. */
export async function pagesOf(remote: Remote, request: ReadonlyArray<string | number>): Promise<PulledPage[]> {
  const reply = await tell(remote, ['PULL', ...request]);
  if (reply.kind !== 'array' || reply.items.length === 0) throw malformed(remote.address);
  const pages: PulledPage[] = [];
  for (let i = 0; i < reply.items.length; i += 2) {
    const commands = reply.items[i + 1];
    if (commands?.kind !== 'bulk') throw malformed(remote.address);
    pages.push({ head: jsonIn(remote.address, reply.items[i], isPageHead), commands: commands.bytes });
  }
  return pages;
}
