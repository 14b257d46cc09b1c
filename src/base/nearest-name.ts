// Guesses which name a misspelled one means: a directive, a command or an option.

/** Counts the letters to insert, remove, replace or swap with the next to turn one name into the other. */
export function editDistance(a: string, b: string): number {
  let beforeLast: number[] = [];
  let last = Array.from({ length: b.length + 1 }, (_, j) => j);
  for (let i = 1; i <= a.length; i++) {
    const row = [i];
    for (let j = 1; j <= b.length; j++) {
      const same = a[i - 1] === b[j - 1];
      let cost = Math.min(last[j]! + 1, row[j - 1]! + 1, last[j - 1]! + (same ? 0 : 1));
      if (i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1])
        cost = Math.min(cost, beforeLast[j - 2]! + 1);
      row.push(cost);
    }
    beforeLast = last;
    last = row;
  }
  return last[b.length]!;
}

/** Returns the first of the nearest names, which are in lower case; undefined if none is near. */
export function nearestName(given: string, names: Iterable<string>): string | undefined {
  const lower = given.toLowerCase();
  let best: string | undefined;
  // Any two names of two letters are only two edits apart, so at least one letter must stay.
  let bestDistance = Math.min(Math.max(2, Math.floor(lower.length / 4)) + 1, lower.length);
  for (const known of names) {
    // Names differ at least by their lengths, so long garbage is never compared.
    if (Math.abs(known.length - lower.length) >= bestDistance) continue;
    const distance = editDistance(lower, known);
    if (distance < bestDistance) {
      best = known;
      bestDistance = distance;
    }
  }
  return best;
}
