// Lists and closes this node's sessions, for CLIENT LIST and CLIENT KILL.
import type { ClientFilter, ClientInfo, ClientsApi, SessionApi } from '../../commands/api.ts';
import type { ServerHost } from '../host.ts';

type Host = Pick<ServerHost, 'local' | 'sessions'>;

export class ClientList implements ClientsApi {
  readonly #server: Host;

  constructor(server: Host) {
    this.#server = server;
  }

  *all(): Iterable<ClientInfo> {
    for (const session of this.#server.sessions.values()) yield session.info;
  }

  byId(id: number): SessionApi | undefined {
    return this.#server.sessions.get(id);
  }

  kill(filter: ClientFilter): number {
    let killed = 0;
    for (const session of [...this.#server.sessions.values()]) {
      const { info } = session;
      const matches =
        (filter.id === undefined || filter.id === info.id) &&
        (filter.addr === undefined || filter.addr === info.addr) &&
        (filter.laddr === undefined || filter.laddr === info.laddr) &&
        (filter.type === undefined || filter.type === info.type) &&
        (filter.user === undefined || filter.user === info.user) &&
        (filter.maxAgeSeconds === undefined || info.ageSeconds >= filter.maxAgeSeconds);
      if (!matches) continue;
      if (filter.skipId === info.id) continue;
      killed++;
      // The caller must still get its reply.
      if (session === this.#server.local.runningSession) session.closeAfterReply();
      else session.close();
    }
    return killed;
  }
}
