// Nodes whose log an older release has written.
import { MACHINE_VERSION_FLOOR } from '../../src/base/machine-version.ts';
import { entryOfNobody } from '../../src/engine/batches.ts';
import { makeBootstrapEntry } from '../../src/engine/machine/bootstrap.ts';
import { RecordKind } from '../../src/engine/machine/record-codec.ts';
import type { Arg } from '../snapshots/any-command.ts';
import { put } from '../snapshots/twins.ts';
import { ManualNode } from './manual-node.ts';

/** Returns a node that follows node 2 of the previous release, and has applied these writes in a log of this version. */
export function followerOfOldLog(
  version: number,
  writes: ReadonlyArray<readonly Arg[]>,
  ...directives: string[]
): ManualNode {
  const node = new ManualNode(...directives);
  node.othersRun(MACHINE_VERSION_FLOOR);
  node.state('follower', 2, 1);
  const nowMs = node.clock.wallMs();
  node.commitOther(makeBootstrapEntry({ databases: 16, hashKey: new Uint8Array(16), settings: [] }, nowMs, version));
  for (const write of writes)
    node.commitOther(entryOfNobody(RecordKind.command, (builder) => put(builder, write), version, nowMs));
  return node;
}

/** Makes such a node the leader. It proposes the raise of its log, which the caller commits. */
export function elect(node: ManualNode): void {
  node.state('leader', 1, 2);
  node.noop();
}
