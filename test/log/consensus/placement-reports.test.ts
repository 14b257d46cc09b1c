// Priority and zone in a member's report on itself.
import { pack, unpack } from 'msgpackr';
import { expect, test } from 'vitest';
import { WELL } from '../../../src/base/health.ts';
import { decodePeerMessage, encodeSelfReport } from '../../../src/log/consensus/peer-message.ts';
import { Follower } from './one-consensus.ts';

const DIRECTORIES = { through: 0, namings: [] };
const PLACEMENT = { priority: 3, zone: 'east', isWilling: true, links: 2 };
const PLAIN = unpack(encodeSelfReport(1000, true, DIRECTORIES)) as unknown[];
const PLACED = encodeSelfReport(1000, true, DIRECTORIES, WELL, PLACEMENT);

test('a placement follows the other fields', () => {
  expect(unpack(PLACED)).toEqual([...PLAIN, 3, 'east', true, 2]);
});

test.each([
  [[-1, 'east', true, 2], undefined],
  [[3, 7, true, 2], undefined],
  [[3, 'east\r\nrole:master', 1, 2], { priority: 3, zone: '', isWilling: false, links: 2 }],
])('a report with the placement %j counts, without what is malformed', (fields, placement) => {
  const report = decodePeerMessage(2, 1, pack([...PLAIN, ...fields]), []);
  expect(report).toEqual({
    kind: 'self',
    wallMs: 1000,
    isReady: true,
    health: WELL,
    directories: DIRECTORIES,
    placement,
  });
});

test('a member keeps its placement while it is down, and loses it when it returns without one', () => {
  const node = new Follower();
  const shown = (): unknown => {
    node.fromEngine({ type: 'status', id: 1 });
    const { message } = node.reported.findLast((one) => one.message.type === 'status')!;
    return message.type === 'status' && message.members[1]!.placement;
  };
  node.connect(2);
  node.receiveBytes(2, PLACED, []);
  node.disconnect(2);
  expect(shown()).toEqual(PLACEMENT);
  node.connect(2);
  node.receiveBytes(2, pack(PLAIN), []);
  expect(shown()).toBeUndefined();
});
