// Lists and closes this node's sessions, for CLIENT LIST and CLIENT KILL.
import type { ClientFilter, ClientInfo, ClientsApi, SessionApi } from '../../commands/api.ts';
import type { ServerHost } from '../host.ts';
import { sessionOf } from './client-ids.ts';

type Host = Pick<ServerHost, 'local' | 'sessions'>;

export class ClientList implements ClientsApi {
  readonly #server: Host;

  constructor(server: Host) {
    this.#server = server;
  }

  *all(): Iterable<ClientInfo> {
    for (const session of this.#server.sessions.values()) yield session.info;
  }

  byId(clientId: number): SessionApi | undefined {
    const session = this.#server.sessions.get(sessionOf(clientId));
    return session?.clientId === clientId ? session : undefined;
  }

  kill(filter: ClientFilter): number {
    let killed = 0;
    for (const session of [...this.#server.sessions.values()]) {
      if (!filter(session.info)) continue;
      killed++;
      // The caller must still get its reply.
      if (session === this.#server.local.runningSession) session.closeAfterReply();
      else session.close();
    }
    return killed;
  }
}
