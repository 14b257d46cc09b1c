// Data directory whose cluster is being replaced. The new node is made beside the old one, which stays whole until
// then, so that the operator can still call the recovery off:
//  successor/   the directory of the new node, empty at first (empty-dir.ts). Once it has a node, the old node's files
//               move into successor/former/.
//  arriving/    successor/ after that. Its former/ becomes removed-TIME/, and its own files move up.
//
// What must hold:
// - Once successor/ has a node, the old one never runs again, wherever a crash interrupts the exchange.
// - Before the old node runs again, successor/ is gone. So its incarnation can't complete a founding later, which
//   would take the place of a cluster that has acknowledged writes since.
import fs from 'node:fs';
import { join } from 'node:path';
import { replaceSynced, syncPath } from '../../platform/fsync.ts';
import { DAMAGED, makeDirectory } from './data-dir.ts';
import { finishDirectory, hasNode, locked, moveAll, PARTS, removedFolder } from './empty-dir.ts';
import { IDENTITY_FILES } from './identity-file.ts';

const SUCCESSOR = 'successor';
const ARRIVING = 'arriving';
const FORMER = 'former';
/** Note of the configuration's lines. The new node needs it to find the logins that an edit has revoked. */
const LINES = 'lines.json';

export const successorIn = (dir: string): string => join(dir, SUCCESSOR);

/** Returns true if the exchange of the nodes has begun, and `installSuccessor` must finish it. */
export const isExchanging = (dir: string): boolean => hasNode(successorIn(dir)) || fs.existsSync(join(dir, ARRIVING));

function remove(dir: string, name: string): void {
  fs.rmSync(join(dir, name), { recursive: true });
  syncPath(dir);
}

/** Gives up a successor that has no node yet. */
export function dropSuccessor(dir: string): void {
  if (fs.existsSync(successorIn(dir))) locked(dir, () => remove(dir, SUCCESSOR));
}

/**
 * Puts the successor in the old node's place, if it has a node, or finishes that after a crash. Returns where the old
 * node's files are now; undefined if it has moved none. `before` lets a test crash it between two phases.
 */
export function installSuccessor(dir: string, before: (phase: string) => void = () => undefined): string | undefined {
  const [successor, arriving] = [successorIn(dir), join(dir, ARRIVING)];
  if (!isExchanging(dir)) return undefined;
  return locked(dir, () => {
    if (hasNode(successor)) {
      finishDirectory(successor);
      if (fs.existsSync(join(dir, LINES)))
        replaceSynced(join(successor, LINES), join(successor, `${LINES}.new`), fs.readFileSync(join(dir, LINES)));
      const former = join(successor, FORMER);
      makeDirectory(former);
      // The identity goes first, so that `holdfast serve` never takes half a node for one with a lost log.
      moveAll(IDENTITY_FILES, dir, former);
      before('parts out');
      moveAll([...PARTS, ...fs.readdirSync(dir).filter((name) => name.startsWith(DAMAGED))], dir, former);
      before('rename');
      fs.renameSync(successor, arriving);
      syncPath(dir);
    }
    before('aside');
    const aside = fs.existsSync(join(arriving, FORMER)) ? removedFolder(dir) : undefined;
    if (aside !== undefined) fs.renameSync(join(arriving, FORMER), aside);
    before('parts in');
    moveAll(PARTS, arriving, dir);
    before('identity in');
    moveAll(IDENTITY_FILES, arriving, dir);
    before('remove');
    remove(dir, ARRIVING);
    return aside;
  });
}
