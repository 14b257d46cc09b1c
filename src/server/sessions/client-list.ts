// Lists, closes and unblocks the clients of this node and of the other members, for CLIENT LIST, KILL and UNBLOCK.
// An id is looked for on the member that it names; any other filter on all members if `admin-scope` is `cluster`.
//
// What must hold:
// - Members get typed requests, and check no rights: the node that got the command has done so, and audits it.
// - A member catches up before it answers, so it does not take a client for blocked that an acknowledged write has served.
// - KILL and UNBLOCK fail if a connected member has not answered. That member may still act on the request later.
// - LIST and KILL are answered at once if they concern only this node.
// - In a transaction the other members are asked only once EXEC has run, so a failed EXEC closes nobody.
import { isCount, isRecord } from '../../base/checks.ts';
import type { ClientFilter, ClientLine, ClientsApi, LateReply, SessionApi } from '../../commands/api.ts';
import { idsOf, isClientFilter, matcherOf } from '../../commands/connection/client-conditions.ts';
import { clientLine } from '../../commands/connection/client.ts';
import { Errors } from '../../commands/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import type { ServerHost } from '../host.ts';
import { shownText } from '../info/auditor.ts';
import { type Outcome, silenceError } from '../peer-questions.ts';
import { COUNT, jsonCodec, type Topic } from '../peer-topics.ts';
import { nodeOf, sessionOf } from './client-ids.ts';
import { replyLater } from './reply-later.ts';
import type { SessionView } from './session-view.ts';

type Host = Pick<
  ServerHost,
  'accounts' | 'blocked' | 'catchUps' | 'config' | 'flush' | 'guard' | 'local' | 'options' | 'questions' | 'sessions'
>;

interface ListRequest {
  readonly filter: ClientFilter;
  readonly hasRedis8Forms: boolean;
}

interface UnblockRequest {
  readonly id: number;
  readonly withError: boolean;
}

const isListRequest = (value: unknown): value is ListRequest =>
  isRecord(value) && isClientFilter(value['filter']) && typeof value['hasRedis8Forms'] === 'boolean';

const isLines = (value: unknown): value is readonly ClientLine[] =>
  Array.isArray(value) &&
  value.every((line) => isRecord(line) && typeof line['id'] === 'number' && typeof line['text'] === 'string');

const isUnblockRequest = (value: unknown): value is UnblockRequest =>
  isRecord(value) && typeof value['id'] === 'number' && typeof value['withError'] === 'boolean';

const LIST: Topic<ListRequest, readonly ClientLine[]> = {
  name: 'list-clients',
  question: jsonCodec(isListRequest),
  answer: jsonCodec(isLines),
};
const KILL: Topic<ClientFilter, number> = {
  name: 'kill-clients',
  question: jsonCodec(isClientFilter),
  answer: COUNT,
  acts: true,
};
const UNBLOCK: Topic<UnblockRequest, number | string> = {
  name: 'unblock-client',
  question: jsonCodec(isUnblockRequest),
  answer: jsonCodec((value): value is number | string => isCount(value) || value === Errors.uncertain),
  acts: true,
};

/** Most ids of one condition in the audit log. */
const AUDITED_IDS_MAX = 100;

export class ClientList implements ClientsApi {
  readonly #server: Host;

  constructor(server: Host) {
    this.#server = server;
    const { catchUps, questions } = server;
    questions.answerLater(LIST, (request, _from, respond) => catchUps.run(() => respond(this.#ownLines(request))));
    questions.answerLater(KILL, (filter, _from, respond) => catchUps.run(() => respond(this.#closeOwn(filter))));
    questions.answerLater(UNBLOCK, (request, _from, respond) => catchUps.run(() => this.#unblockOwn(request, respond)));
  }

  byId(clientId: number): SessionView | undefined {
    const session = this.#server.sessions.get(sessionOf(clientId));
    return session?.clientId === clientId ? session : undefined;
  }

  list(
    session: SessionView,
    reply: Reply,
    filter: ClientFilter,
    hasRedis8Forms: boolean,
    write: LateReply<readonly ClientLine[]>,
  ): void {
    const request = { filter, hasRedis8Forms };
    const own = this.#ownLines(request);
    const to = this.#othersFor(filter);
    if (to.length === 0) return write(reply, own);
    replyLater(this.#server, session, reply, write, (done) =>
      this.#server.questions.ask(
        LIST,
        request,
        ({ answers }) => done(this.#byMember(own, answers).flatMap(([, lines]) => lines)),
        { to },
      ),
    );
  }

  async listAll(): Promise<Outcome<readonly ClientLine[]>> {
    const request = { filter: [], hasRedis8Forms: false };
    const outcome = await this.#server.questions.outcomeOf(LIST, request);
    return { ...outcome, answers: new Map(this.#byMember(this.#ownLines(request), outcome.answers)) };
  }

  kill(session: SessionView, reply: Reply, filter: ClientFilter, write: LateReply<number | string>): void {
    this.#audit(session, 'KILL', filter);
    const closesSelf = matcherOf(filter)(session.info);
    const own = this.#closeOwn(filter, session) + Number(closesSelf);
    const finish: LateReply<number | string> = (to, result) => {
      write(to, result);
      if (closesSelf) session.closeAfterReply();
    };
    const to = this.#othersFor(filter);
    if (to.length === 0) return finish(reply, own);
    replyLater(this.#server, session, reply, finish, (done) =>
      this.#server.questions.ask(KILL, filter, (outcome) => done(totalOf(own, outcome)), { to }),
    );
  }

  unblock(session: SessionView, reply: Reply, id: number, withError: boolean, write: LateReply<number | string>): void {
    const filter: ClientFilter = [{ name: 'ID', value: [id], isNegated: false }];
    this.#audit(session, 'UNBLOCK', filter);
    const request = { id, withError };
    const to = this.#othersFor(filter);
    const target = this.byId(id);
    if (to.length > 0)
      replyLater(this.#server, session, reply, write, (done) =>
        this.#server.questions.ask(
          UNBLOCK,
          request,
          (outcome) => done(silenceError(outcome) ?? outcome.answers.get(nodeOf(id)) ?? 0),
          { to },
        ),
      );
    else if (target === undefined) write(reply, 0);
    else replyLater(this.#server, session, reply, write, (done) => this.#unblockOwn(request, done));
  }

  /** Returns the other members on which the filter is applied. */
  #othersFor(filter: ClientFilter): number[] {
    const { config, questions } = this.#server;
    const ids = idsOf(filter);
    if (ids === undefined) return config.adminScope === 'cluster' ? questions.members : [];
    const named = new Set(ids.map(nodeOf));
    return questions.members.filter((id) => named.has(id));
  }

  /** Sorts by Raft id, so that every node gives the same list. */
  #byMember<Lines>(own: Lines, others: ReadonlyMap<number, Lines>): Array<readonly [number, Lines]> {
    return [[this.#server.options.nodeId, own] as const, ...others].sort(([a], [b]) => a - b);
  }

  #matching(filter: ClientFilter): SessionView[] {
    const ids = idsOf(filter);
    const candidates =
      ids === undefined
        ? [...this.#server.sessions.values()]
        : [...new Set(ids)]
            .flatMap((id) => this.byId(id) ?? [])
            .sort((a, b) => a.createdMs - b.createdMs || a.id - b.id);
    const matches = matcherOf(filter);
    return filter.length === 0 ? candidates : candidates.filter((session) => matches(session.info));
  }

  #ownLines({ filter, hasRedis8Forms }: ListRequest): ClientLine[] {
    const { runningSession } = this.#server.local;
    return this.#matching(filter).map((session) => {
      const { heldBy, info } = session;
      // Libraries that parse CLIENT INFO strictly take CLIENT LIST as text. So only this has the field, and only if set.
      const gate = heldBy === undefined || session === runningSession ? '' : ` gate=${heldBy}`;
      return { id: info.id, text: clientLine(info, hasRedis8Forms) + gate };
    });
  }

  /** Returns the number of sessions closed. The caller must still get its reply, so it is left out. */
  #closeOwn(filter: ClientFilter, caller?: SessionView): number {
    const sessions = this.#matching(filter).filter((session) => session !== caller);
    for (const session of sessions) session.close();
    return sessions.length;
  }

  #unblockOwn({ id, withError }: UnblockRequest, done: (answer: number | string) => void): void {
    const { blocked } = this.#server;
    const target = this.byId(id);
    if (target === undefined) done(0);
    else blocked.unblock(target.id, withError, done);
  }

  #audit(session: SessionApi, command: 'KILL' | 'UNBLOCK', filter: ClientFilter): void {
    // SKIPME NO is a condition that excludes no id.
    const shown = filter
      .filter(({ name, value, isNegated }) => !(name === 'ID' && isNegated && value.length === 0))
      .map(({ name, value, isNegated }) => {
        const text = typeof value === 'object' ? value.slice(0, AUDITED_IDS_MAX).join(' ') : shownText(String(value));
        return `${isNegated ? 'NOT-' : ''}${name} ${text}`;
      });
    this.#server.accounts.audit(session, { event: 'clients', command: `CLIENT ${command}`, filter: shown });
  }
}

function totalOf(own: number, outcome: Outcome<number>): number | string {
  return silenceError(outcome) ?? [...outcome.answers.values()].reduce((sum, count) => sum + count, own);
}
