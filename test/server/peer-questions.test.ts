// What nodes ask one another past the log: who answers, who is waited for and how long, and what comes from other
// releases.
import { expect, test } from 'vitest';
import { ANSWER_MS_MAX, PeerQuestions } from '../../src/server/peer-questions.ts';
import { encodeReceived } from '../../src/server/pubsub/messages.ts';
import { ManualNode } from './manual-node.ts';

test('every node that is connected answers; who does not is waited for no longer than it may take', async () => {
  const { clock } = ManualNode.leader();
  const lost: number[] = [];
  const nodes = new Map<number, PeerQuestions>(
    [1, 2, 3].map((id) => [
      id,
      new PeerQuestions(clock, (to, bytes) => {
        if (nodes.has(to)) nodes.get(to)!.receive(id, bytes);
        else lost.push(to);
      }),
    ]),
  );
  const [one, two, three] = [...nodes.values()];
  two!.answerWith('samples', (question) => `two: ${question}`);
  expect(await one!.ask('samples', 'a')).toEqual(new Map());
  one!.connected([2, 3]);
  // The third has no such topic.
  expect(await one!.ask('samples', 'a')).toEqual(new Map([[2, 'two: a']]));
  three!.answerWith('samples', () => 'three');
  one!.connected([2, 3, 4]);
  const waiting = one!.ask('samples', 'b');
  clock.pass(ANSWER_MS_MAX);
  expect(await waiting).toEqual(
    new Map([
      [2, 'two: b'],
      [3, 'three'],
    ]),
  );
  expect(lost).toEqual([4]);
  const leaving = one!.ask('samples', 'c');
  one!.connected([2, 3]);
  expect((await leaving).size).toBe(2);
});

test('other messages are left to whom they are for, and nonsense does nothing', () => {
  const questions = new PeerQuestions(ManualNode.leader().clock, () => expect.unreachable());
  expect(questions.receive(2, encodeReceived(5, 6))).toBe(false);
  for (const text of ['[', '[]', '["ask"]', '["ask",1,2]', '["ask",1,"a"]', '["answer",7,"a"]', '["later",1,"a","b"]'])
    expect(questions.receive(2, Buffer.from(text))).toBe(true);
});
