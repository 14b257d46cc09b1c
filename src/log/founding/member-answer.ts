// Answer of a member to a node that starts.
import type { Inquiry, MemberAnswer, MemberView } from '../../base/inquiry.ts';

/** Returns undefined once consensus has stopped. */
export function memberAnswer(
  self: Omit<MemberAnswer, 'kind' | keyof MemberView>,
  inquiry: Inquiry,
  consensus: { inquire(inquiry: Inquiry, joins: boolean): MemberView | undefined },
): MemberAnswer | undefined {
  const view = consensus.inquire(inquiry, inquiry.wish === 'join' && inquiry.clusterId === self.clusterId);
  return view && { kind: 'member', ...self, ...view };
}
