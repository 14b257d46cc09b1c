// Checks that every held session wakes: none stays behind an open gate, and none stays held once the faults have ended.
import type { Life, SimNode } from './node.ts';
import { Violation } from './trace.ts';

/** Fails if a review of the gates has had to wake a session (src/server/sessions/gates.ts). Call it for each log line. */
export function checkWakes({ node, server }: Life, fields: object): void {
  if ('gate' in fields && server.gates.forgottenWakes > 0)
    throw new Violation('wake', `node ${node.id} left a session behind an open gate: ${JSON.stringify(fields)}`);
}

/** Returns a condition that holds once each session that is held now has gone on. A blocked client may wait for ever. */
export function haveAllWoken(nodes: readonly SimNode[]): () => boolean {
  let held = nodes.flatMap((node) => {
    const { life } = node;
    if (life === undefined) return [];
    return Array.from(life.server.sessions.values(), (session) => ({ life, session, ran: session.traffic.commands }));
  });
  return () => {
    held = held.filter(
      ({ life, session, ran }) =>
        life.node.life === life &&
        session.heldBy !== undefined &&
        session.traffic.commands === ran &&
        !life.server.blocked.has(session.id),
    );
    return held.length === 0;
  };
}
