// Answers to the engine while the log can't be written: everything that needs it is refused, so no client waits.
import type { ConsensusLink, EngineMessage } from '../../base/interfaces/link.ts';

const REASON = 'the log of this node cannot be written';

/** Refuses a message that needs the log; returns false for others. */
export function refuseIfLogIsNeeded(link: ConsensusLink, message: EngineMessage): boolean {
  switch (message.type) {
    case 'propose':
      link.send({ type: 'refused', id: message.id, reason: REASON });
      return true;
    case 'forward':
      link.send({ type: 'forward-failed', id: message.id, reason: REASON });
      return true;
    case 'read-index':
      link.send({ type: 'read-failed', id: message.id });
      return true;
    case 'transfer':
      link.send({ type: 'transferred', id: message.id, error: REASON });
      return true;
    case 'change-members':
      link.send({ type: 'members-changed', id: message.id, error: REASON });
      return true;
    default:
      return false;
  }
}
