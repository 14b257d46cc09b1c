// Reads the output of Redis's test runner, and compares Holdfast's results with redis-server's and the expected ones.

/**
 * Result of one unit on one server. A unit may run several tests of one name, so `passed` may repeat it.
 * @typedef {{ passed: string[], failed: Map<string, string>, isWhole: boolean }} Result
 */
/** @typedef {{ passed: number, misses: Map<string, string> }} Score */

export const PERCENT_MIN = 97;

/**
 * @param {string} output
 * @returns {Result}
 */
export function parseResult(output) {
  /** @type {Result} */
  const result = { passed: [], failed: new Map(), isWhole: /^\[1\/1 done\]/m.test(output) };
  const lines = output.split('\n');
  for (const [i, line] of lines.entries()) {
    if (line.startsWith('[ok]: ')) result.passed.push(line.slice('[ok]: '.length, line.lastIndexOf(' (')));
    if (!/^\[(?:err|exception|TIMEOUT)\]: /.test(line)) continue;
    const text = line.slice(line.indexOf(' ') + 1);
    const end = text.lastIndexOf(' in tests/');
    // The runner cuts ten characters off an error that is no assertion, and repeats it whole in the next line.
    const [cut = '', whole = ''] = lines.slice(i + 1, i + 3);
    if (end < 0) result.failed.set(`(outside a test) ${text}`, cut);
    else result.failed.set(text.slice(0, end), whole.endsWith(cut) ? whole : cut);
  }
  if (/^\[(?:exception|TIMEOUT)\]/m.test(output)) result.isWhole = false;
  return result;
}

/**
 * Counts the tests that pass on both servers, and names those that pass only on redis-server.
 * @param {Result} theirs
 * @param {Result} ours
 * @returns {Score}
 */
export function score(theirs, ours) {
  const unmatched = [...ours.passed];
  /** @type {Score['misses']} */
  const misses = new Map();
  for (const name of theirs.passed) {
    const at = unmatched.indexOf(name);
    if (at < 0) misses.set(name, ours.failed.get(name) ?? 'did not run');
    else unmatched.splice(at, 1);
  }
  return { passed: ours.passed.length - unmatched.length, misses };
}

/**
 * Returns a message for each miss without a reason, and for each reason without a miss, unless it `varies` with timing.
 * @param {Record<string, { reason: string, varies?: boolean }>} expected
 * @param {Result} theirs
 * @param {Result} ours
 */
export function differences(expected, theirs, ours) {
  const { misses } = score(theirs, ours);
  const found = [];
  if (!theirs.isWhole) found.push('the unit did not run to its end on redis-server');
  if (!ours.isWhole) found.push('the unit did not run to its end on Holdfast');
  for (const [name, detail] of misses) {
    if ((expected[name]?.reason ?? '') === '') found.push(`fails: ${name}\n      ${detail.slice(0, 300)}`);
  }
  for (const [name, { varies = false }] of Object.entries(expected)) {
    if (!varies && !misses.has(name) && !ours.failed.has(name))
      found.push(`is no miss, take it out of expected.json: ${name}`);
  }
  return found;
}
