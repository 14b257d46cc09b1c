// Inquiries on the peer port (src/base/inquiry.ts). The asker connects as an observer with the incarnation INQUIRER,
// sends one message and gets one. Unlike other observers it is answered by every node: a witness or an empty node too.
//
//  asker → node   the inquiry as JSON, in a head (peer-frame.ts)
//  node → asker   its answer as JSON, in a head
import type { ClusterSecrets } from '../../base/cluster-secrets.ts';
import { type Inquiry, isInquiry, isInquiryAnswer, type NodeAddress, type InquiryAnswer } from '../../base/inquiry.ts';
import type { ObserverConnection as Inbound } from './observer-book.ts';
import { ObserverConnection } from './observer-connection.ts';
import type { PeerTls } from './peer-dial.ts';
import { INQUIRER } from './peer-handshake.ts';

export interface AskOptions {
  readonly secrets: ClusterSecrets;
  readonly tls: PeerTls | undefined;
  readonly timeoutMs: number;
}

const encode = (value: Inquiry | InquiryAnswer): Uint8Array => Buffer.from(JSON.stringify(value));

/** Returns undefined for bytes that are no JSON. */
function decode(head: Uint8Array): unknown {
  try {
    return JSON.parse(Buffer.from(head).toString());
  } catch (thrown) {
    if (thrown instanceof SyntaxError) return undefined;
    throw thrown;
  }
}

/** Resolves with the node's answer, or with why there is none. */
export async function inquire(to: NodeAddress, inquiry: Inquiry, options: AskOptions): Promise<InquiryAnswer | string> {
  const { secrets, tls, timeoutMs } = options;
  const timings = { handshakeTimeoutMs: timeoutMs, idleTimeoutMs: timeoutMs };
  const connection = new ObserverConnection(
    { name: to.name, host: to.host, port: to.peerPort },
    { name: inquiry.from.name, secrets, clusterId: '', incarnation: INQUIRER, tls, timings },
  );
  try {
    const failure = await connection.opened;
    if (failure !== undefined) return failureText(to, failure.text);
    const outcome = await connection.ask(encode(inquiry));
    if ('failure' in outcome)
      return connection.clusterId === ''
        ? failureText(to, outcome.failure.text)
        : `it belongs to cluster ${connection.clusterId}, but is stopping, or runs a release without holdfast start`;
    const reply = decode(outcome.head);
    return isInquiryAnswer(reply) ? reply : 'its answer cannot be read';
  } finally {
    connection.end({ kind: 'lost', text: 'the inquiry is over' });
  }
}

const failureText = ({ name, host, peerPort }: NodeAddress, text: string): string =>
  text.replace(`${name} (${host}:${peerPort}): `, '');

/** `answer` returns undefined while the node can say nothing. */
export function answerInquiry(
  connection: Inbound,
  head: Uint8Array,
  answer: (inquiry: Inquiry) => InquiryAnswer | undefined,
): void {
  const inquiry = decode(head);
  const reply = isInquiry(inquiry) ? answer(inquiry) : undefined;
  if (reply === undefined) connection.drop('its inquiry is malformed, or this node is stopping');
  else connection.send(encode(reply), [], () => undefined);
}
