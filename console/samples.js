// Accumulates the nodes' samples from the answers to repeated requests.

/** @typedef {{ fields: string[], columns: number[][] }} Answer */
/** Columns of numbers by field name, including 'time'. @typedef {Record<string, number[]>} Fields */

/** The most samples that a node returns in one answer. */
const SAMPLES_MAX = 500;

export class Samples {
  /** @type {Record<string, Fields>} */
  #byNode = {};

  /** The time from which samples are still needed. */
  get since() {
    const last = Object.values(this.#byNode).map((fields) => fields['time']?.at(-1) ?? 0);
    return last.length === 0 ? 0 : last.reduce((a, b) => Math.min(a, b));
  }

  /**
   * Adds the new samples and returns all. A node that no longer answers keeps its line.
   * @param {Record<string, Answer | undefined>} answers by the names of the nodes
   */
  add(answers) {
    for (const [node, answer] of Object.entries(answers)) {
      if (answer === undefined) continue;
      const before = this.#byNode[node] ?? {};
      const lastTime = before['time']?.at(-1) ?? 0;
      const times = answer.columns[answer.fields.indexOf('time')] ?? [];
      const first = times.findIndex((time) => time > lastTime);
      this.#byNode[node] = Object.fromEntries(
        answer.fields.map((name, i) => [
          name,
          [...(before[name] ?? []), ...(first < 0 ? [] : (answer.columns[i] ?? []).slice(first))].slice(-SAMPLES_MAX),
        ]),
      );
    }
    return this.#byNode;
  }
}

/**
 * Aligns another node's values to these times, since each node samples at its own moments. Takes the nearest value, or
 * null if none is near.
 * @param {readonly number[]} times @param {readonly number[]} otherTimes @param {readonly (number |
 * null)[]} values @returns {(number | null)[]}
 */
export function aligned(times, otherTimes, values) {
  const step = times.length < 2 ? 2 : ((times.at(-1) ?? 0) - (times[0] ?? 0)) / (times.length - 1);
  /** @param {number} i @param {number} time */
  const distance = (i, time) => Math.abs((otherTimes[i] ?? Infinity) - time);
  let at = 0;
  return times.map((time) => {
    while (distance(at + 1, time) <= distance(at, time) && at + 1 < otherTimes.length) at++;
    return distance(at, time) <= 1.5 * step ? (values[at] ?? null) : null;
  });
}
