// Answer of a member to a node that starts.
import type { Inquiry, MemberStanding, MemberView } from '../../base/inquiry.ts';

/** Returns undefined once consensus has stopped. */
export function memberStanding(
  self: Omit<MemberStanding, 'kind' | keyof MemberView>,
  inquiry: Inquiry,
  consensus: { inquire(inquiry: Inquiry, joins: boolean): MemberView | undefined },
): MemberStanding | undefined {
  const view = consensus.inquire(inquiry, inquiry.wish === 'join' && inquiry.clusterId === self.clusterId);
  return view && { kind: 'member', ...self, ...view };
}
