// Sends the requests of an episode to nodes, as their clients do.
import { commandFrame } from '../../../../src/resp/frame.ts';
import type { ManualNode, ManualSocket } from '../../../server/manual-node.ts';
import { parseReply, replyEnd, type ReplyValue } from '../../recorded-reply.ts';
import { type Call, commandOf, isScript, type Request } from './actions.ts';

/** Sends commands, and returns the reply to the last. */
export function askOn(node: ManualNode, socket: ManualSocket, calls: readonly Call[], commit: () => void): ReplyValue {
  let reply: ReplyValue = null;
  for (const call of calls) {
    socket.sendBytes(commandFrame(call));
    for (let turns = 0; replyEnd(socket.received) < 0; turns++) {
      if (turns === 1000) throw new Error(`${String(call[0])} gets no reply`);
      commit();
      node.clock.oneTurn();
    }
    reply = parseReply(socket.take());
  }
  return reply;
}

/** Returns the commands of a request, without the choice of its database. */
export function commandsOf({ kind, parts, hasId }: Request, id: string): Call[] {
  const calls = parts.map(commandOf);
  const last = kind === 'alone' ? calls[0]! : kind === 'exec' ? ['EXEC'] : ['HOLDFAST', 'ATOMIC', 'EXEC'];
  const queued = kind === 'alone' ? [] : [['MULTI'], ...calls];
  return [...queued, hasId ? ['HOLDFAST', 'ONCE', id, ...last] : last];
}

/** Gives nodes the same time and log index, on which deadlines, ids and random numbers depend. */
export function align(nodes: readonly ManualNode[], afterMs: number): void {
  const nowMs = nodes.reduce((most, { clock }) => Math.max(most, clock.nowMs), 0) + afterMs;
  for (const node of nodes) {
    node.clock.pass(nowMs - node.clock.nowMs);
    while (node.proposals.length > 0) node.commitAll();
  }
  const index = nodes.reduce((most, { machine }) => Math.max(most, machine.appliedIndex), 0);
  for (const node of nodes) while (node.machine.appliedIndex < index) node.noop();
}

/** Wraps a blocking command in a script, where it does not block its client. */
export function withoutBlocking(request: Request): Request {
  const [part] = request.parts;
  if (request.kind !== 'alone' || isScript(part!) || !/^B[LRZ]|^XREAD/.test(String(part![0]))) return request;
  return { ...request, parts: [{ calls: [part!], by: 'pcall', ending: 'returns', isFunction: false }] };
}
