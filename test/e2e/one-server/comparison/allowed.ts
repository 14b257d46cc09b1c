// The differences from one redis-server that a client of three nodes may see, each as a rule with a name. Any other
// difference fails the comparison. "One name for all nodes" in docs/clients.md tells users of them.
import { CLOSED, type Answer, type Push } from './connection.ts';
import { mayBlock, nameOf, subscribes, type Command, type Episode, type Step } from './episode.ts';
import type { Server } from './server.ts';

const isAmong = (names: string, command: Command): boolean => names.split(', ').includes(nameOf(command));
const listens = (command: Command): boolean =>
  subscribes(command) || (nameOf(command) === 'CLIENT TRACKING' && command[2] === 'ON');
const isError = (answer: Answer): boolean => answer.text.startsWith('-');

/** Each rule tells whether a reply may differ from Redis's in this way. */
export const REPLIES: Readonly<Record<string, (got: Answer, wanted: Answer, isInExec: boolean) => boolean>> = {
  // MONITOR concerns one node too, and is not generated. Nor is CLIENT PAUSE. REDIRECT is generated within a node.
  'some commands concern one node': (got, wanted) =>
    (isAmong('ROLE, SLOWLOG LEN, ACL LOG, INFO clients, WAIT', got.command) || got.command[2] === 'slowlog-max-len') &&
    ![got, wanted].some((answer) => isError(answer) || answer.text === CLOSED),
  'PUBLISH answers 1 in a transaction': (got, wanted, isInExec) =>
    isInExec && nameOf(got.command) === 'PUBLISH' && got.text === ':1' && !isError(wanted),
  'EVAL_RO stores no script': (got) =>
    got.command.join(' ') === 'SCRIPT EXISTS @readonly-sha' && got.text === 'array[:0]',
  "a RESP2 subscriber's forbidden command is refused for its mode first": (got, wanted) =>
    got.text.startsWith("-ERR Can't execute") && wanted.text.startsWith('-NOPERM'),
  // The log has only the hash of the password.
  'CONFIG GET leaves out a password that another node has set': (got, wanted) =>
    got.command.join(' ') === 'CONFIG GET requirepass' && got.text.endsWith('[]') && !isError(wanted),
  // A node finds out at EXEC whether a watched key has changed.
  'CLIENT LIST lacks the flag d': (got, wanted) =>
    nameOf(got.command) === 'CLIENT LIST' &&
    got.text === wanted.text.replace(/(?<= flags=)d /g, 'N ').replace(/(?<= flags=\w{1,8})d /g, ' '),
};

/** True for a reply that needs nothing from the log, and so may come before the pushes of another client's write. */
export function neverWaits(answer: Answer, isListener: boolean): boolean {
  const { command, text } = answer;
  if (listens(command) || isError(answer) || text === '+QUEUED') return true;
  if (nameOf(command) === 'PING') return !isListener;
  return isAmong(
    'INFO clients, ROLE, SLOWLOG LEN, ACL LOG, WAIT, HELLO, SELECT, ECHO, MULTI, DISCARD, UNWATCH, ACL WHOAMI, ' +
      'CLIENT SETNAME, CLIENT GETNAME, CLIENT CACHING, CLIENT TRACKINGINFO',
    command,
  );
}

/** Names of the rules about pushes, which differences.ts applies. */
export const PUSHES = {
  late: 'a reply that never waits may overtake a push',
  trailing: 'a push may trail a pipeline up to its last reply that never waits, or the FLUSHDB that caused it',
  older: 'a new subscriber may hear a slightly older message',
  keymiss: 'keymiss events have their own order',
  forgotten: 'keys that were read before TRACKING OFF or RESET are not invalidated any more',
  extra: 'invalidations may be extra',
} as const;

/** True for a message that comes out of the log: only such a message can be older than a subscription. */
export const isLogged = (push: Push): boolean => / (?:logged\d+$|__key)/.test(push.text);
export const isKeymiss = (push: Push): boolean => push.text.includes('keymiss');

/**
 * The end of a closed client's wait goes through the log after the reply to CLIENT KILL. A push may get there first,
 * and its element then goes back. A client that deletes its own user gets NOPERM for the writes that it has already
 * sent. So the generator ends a pipeline with these commands.
 */
export const closes = (command: Command): boolean =>
  isAmong('CLIENT KILL, ACL DELUSER', command) || command.includes('resetchannels');

/**
 * A write does not wait for a PUBLISH before it in the pipeline, so its events and the pops that it serves may come
 * first. The generator ends a pipeline with PUBLISH in episodes that have those.
 */
export const mayBeOvertakenByWrite = (command: Command): boolean => isAmong('PUBLISH, SPUBLISH', command);

/**
 * A follower learns a moment late that there is a password, and until then serves clients that have not logged in. So
 * the generator sets these passwords, and never removes one.
 */
export const PASSWORDS = '{one/two}';

interface HeadStart {
  readonly precedes: (step: Step, earlier: Episode) => boolean;
  readonly give: (cluster: Server, step: Step) => Promise<unknown>;
}

const has = (episode: Episode, test: (command: Command) => boolean): boolean =>
  episode.some((step) => step.commands.some(test));
const catchUp = (cluster: Server, step: Step): Promise<void> => cluster.catchUp(step.connection);
const onEachNode = (act: (connection: number) => Promise<void>): Promise<unknown> => Promise.all([0, 1, 2].map(act));

/** Rules for races after which the two servers' states would differ. The cluster gets time to settle before the step. */
export const HEAD_STARTS: Readonly<Record<string, HeadStart>> = {
  'a subscribe or TRACKING ON ends the waits of the commands before it': {
    precedes: (step) => step.commands.slice(1).some(listens),
    give: catchUp,
  },
  'a command that never waits is judged by the rights that its node knows': {
    precedes: (step, earlier) =>
      has([step], (command) => subscribes(command) || isAmong('MULTI, WATCH', command)) &&
      has(earlier, (command) => command[0] === 'ACL'),
    give: catchUp,
  },
  'HELLO and TRACKING ON never wait, so the push of an older write follows the new mode': {
    precedes: (step, earlier) =>
      has([step], (command) => command[0] === 'HELLO' || (listens(command) && !subscribes(command))) &&
      has(
        earlier.filter(({ connection }) => connection === step.connection),
        listens,
      ),
    give: catchUp,
  },
  'a closed client may still be served a pop, whose element then goes back': {
    precedes: (_step, earlier) => has(earlier.slice(-1), closes) && has(earlier, mayBlock),
    give: (cluster) => onEachNode((at) => cluster.passLog(at)),
  },
  'a keymiss event may be overtaken by the start or end of a subscription': {
    precedes: (step, earlier) =>
      has([step], (command) => /SUBSCRIBE|RESET|QUIT|HELLO|KILL|ACL/.test(nameOf(command))) &&
      has(earlier, (command) => command.includes('KEAm')),
    give: (cluster) => onEachNode((at) => cluster.passMessages(at)),
  },
};
