// The rules of the comparison with Redis excuse the differences that they name, and not their neighbours.
import { expect, test } from 'vitest';
import { PUSHES } from './comparison/allowed.ts';
import type { Transcript } from './comparison/connection.ts';
import { firstDifference } from './comparison/differences.ts';
import { episodeText, parseEpisode } from './comparison/episode.ts';
import { generate } from './comparison/generate.ts';

/** Reads steps that end with `;`. Their events end with `,`: `COMMAND = reply`, or the text of a push. */
function transcript(text: string): Transcript {
  const { answers, pushes }: Transcript = { answers: [], pushes: [] };
  for (const [step, events] of text.split('; ').entries())
    for (const event of events.split(', ')) {
      const [command = '', reply] = event.split(' = ');
      if (reply === undefined) pushes.push({ text: event, position: answers.length });
      else answers.push({ step, command: command.split(' '), text: reply });
    }
  return { answers, pushes };
}

function outcome(redis: string, holdfast: string): string {
  const rules: string[] = [];
  const [got, wanted] = [{ transcripts: [transcript(holdfast)] }, { transcripts: [transcript(redis)] }];
  return firstDifference(got, wanted, (rule) => rules.push(rule))?.kind ?? rules.join();
}

const SUB = 'SUBSCRIBE a = :1';
const [GET, SET, ECHO, PING] = ['GET k = $1', 'SET k 1 = +OK', 'ECHO 1 = $1', 'PING = +PONG'];
const AGAIN = 'CLIENT TRACKING OFF = +OK, CLIENT TRACKING ON = +OK';
const [LOGGED, DIRECT, STALE] = ['message a logged1', 'message a direct2', 'invalidate k'];

test.each([
  [GET, 'GET k = $2', 'the reply to GET'],
  ['PUBLISH a b = :2', 'PUBLISH a b = :1', 'the reply to PUBLISH'],
  ['ROLE = master', 'ROLE = slave', 'some commands concern one node'],
  ['ROLE = master', 'ROLE = -ERR', 'the reply to ROLE'],
  [`${SUB}; ${LOGGED}`, SUB, 'a message is lost'],
  [SUB, `${SUB}; ${LOGGED}`, PUSHES.older],
  [SUB, `${SUB}; ${DIRECT}`, 'a message is extra'],
  [`${SUB}; ${GET}`, `${SUB}; ${GET}, ${LOGGED}`, 'a message is extra'],
  [`${SUB}, ${GET}, ${ECHO}`, `${SUB}, ${GET}, ${ECHO}, ${LOGGED}`, PUSHES.older],
  [`${SUB}; ${LOGGED}`, `${SUB}; ${LOGGED}, ${LOGGED}`, 'a message is extra'],
  [`${SUB}; ${GET}, ${LOGGED}, ${DIRECT}`, `${SUB}; ${GET}, ${DIRECT}, ${LOGGED}`, 'messages are out of order'],
  [`${SUB}; ${DIRECT}, ${ECHO}`, `${SUB}; ${ECHO}, ${DIRECT}`, PUSHES.late],
  [`${SUB}; ${DIRECT}, ${PING}`, `${SUB}; ${PING}, ${DIRECT}`, 'a message comes after the reply to PING'],
  [`${GET}; ${STALE}, ${GET}`, `${GET}; ${GET}, ${STALE}`, 'an invalidation comes after the reply to GET'],
  [`${SET}, ${STALE}, ${GET}, ${ECHO}`, `${SET}, ${GET}, ${ECHO}, ${STALE}`, PUSHES.trailing],
  [`${GET}, ${SET}, ${STALE}`, `${STALE}, ${GET}, ${SET}`, 'an invalidation is lost or early'],
  [`${GET}, ${STALE}`, GET, 'an invalidation is lost or early'],
  [`${GET}; ${AGAIN}, ${STALE}`, `${GET}; ${AGAIN}`, PUSHES.forgotten],
  [`${AGAIN}; ${GET}, ${STALE}`, `${AGAIN}; ${GET}`, 'an invalidation is lost or early'],
  [GET, `${GET}, ${STALE}`, PUSHES.extra],
  [`${SUB}, k keymiss, ${GET}`, `${SUB}, ${GET}, k keymiss`, PUSHES.keymiss],
  [`${SUB}, k keymiss`, SUB, 'keymiss events differ'],
])('Redis sends "%s" and Holdfast "%s": %s', (redis, holdfast, expected) => {
  expect(outcome(redis, holdfast)).toBe(expected);
});

test('an episode follows from its seed and number, and can be read from its text', () => {
  for (let number = 0; number < 100; number++) {
    const text = episodeText(generate(7, number));
    expect(parseEpisode(text)).toEqual(generate(7, number));
    // The text is printed between single quotes, and no sign of the generator's notation may be left in it.
    expect(text).not.toMatch(/['{}#%]/);
  }
});
