// Pages of the HTTP port that orchestrators and load balancers poll. Each is 200, or 503 with the reason.
import { textPage, type HttpPage } from '../server/sockets/http-port.ts';

/** Each returns the reason why not, or undefined. */
export interface Probes {
  readonly whyNotReady: () => string | undefined;
  readonly whyNotVoting: () => string | undefined;
  readonly leads: () => boolean;
}

export const STOPPING = 'this node is stopping';

const pageOf = (good: string, reason: string | undefined): HttpPage =>
  reason === undefined ? textPage(200, good) : textPage(503, reason);

export function probePages({ whyNotReady, whyNotVoting, leads }: Probes): Array<[string, () => HttpPage]> {
  return [
    ['/health', () => textPage(200, 'ok')],
    ['/ready', () => pageOf('ready', whyNotReady())],
    ['/leader', () => pageOf('leader', whyNotReady() ?? (leads() ? undefined : 'this node is not the leader'))],
    ['/voting', () => pageOf('voting', whyNotVoting())],
  ];
}
