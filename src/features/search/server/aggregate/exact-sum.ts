// Sum that is rounded only once, so that the order of its terms makes no difference: nodes and shards meet the documents
// in different orders. It keeps the sum as an expansion (Shewchuk, "Adaptive Precision Floating-Point Arithmetic", 1997).

/** Size from which terms could make a part overflow. */
const HUGE = 1e290;

export class ExactSum {
  /** Numbers without common bits, from the smallest on. */
  readonly #parts: number[] = [];
  readonly #huge: number[] = [];
  /** Sum of the terms that are not finite. */
  #infinite = 0;

  add(term: number): void {
    if (!Number.isFinite(term)) return void (this.#infinite += term);
    if (Math.abs(term) >= HUGE) return void this.#huge.push(term);
    const parts = this.#parts;
    let [carried, kept] = [term, 0];
    for (const part of parts) {
      const sum = carried + part;
      const taken = sum - carried;
      const error = carried - (sum - taken) + (part - taken);
      if (error !== 0) parts[kept++] = error;
      carried = sum;
    }
    parts[kept++] = carried;
    while (parts.length > kept) parts.pop();
  }

  /** Few terms that have the same sum. */
  get terms(): number[] {
    return [...this.#parts, ...this.#huge, this.#infinite];
  }

  get value(): number {
    const huge = Float64Array.from(this.#huge)
      .sort()
      .reduce((sum, term) => sum + term, this.#infinite);
    return huge + this.#rounded();
  }

  #rounded(): number {
    const parts = this.#parts;
    let sum = 0;
    for (let i = parts.length - 1; i >= 0; i--) {
      const error = parts[i]! - (sum + parts[i]! - sum);
      sum += parts[i]!;
      if (error === 0) continue;
      // A sum halfway between two doubles was rounded to the even one, but the smaller parts may tip it to the other.
      const other = sum + 2 * error;
      return other - sum === 2 * error && Math.sign(parts[i - 1] ?? 0) === Math.sign(error) ? other : sum;
    }
    return sum;
  }
}
