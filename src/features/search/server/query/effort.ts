// Options of KNN that say how thoroughly cells are searched.
import type { FieldSchema } from '../../machine/schema.ts';

/** Redis's default of EF_RUNTIME. Libraries write it into their schemas, so it must give good results. */
export const EFFORT_DEFAULT = 10;
const EFFORT_MAX = 1e9;

/**
 * Returns the effort that a query's options ask for, or else the field's; undefined if they ask for an exact search.
 * Any value has always been accepted, so one that is no number asks for that too.
 */
export function effortOf({ vector }: FieldSchema, options: ReadonlyMap<string, string>): number | undefined {
  if (/^ADHOC/i.test(options.get('HYBRID_POLICY') ?? options.get('POLICY') ?? '')) return undefined;
  const [own, ofField] = [options, vector!.tuning].map(
    (each) => each.get('EF_RUNTIME') ?? each.get('SEARCH_WINDOW_SIZE'),
  );
  const effort = Number(own ?? ofField ?? 0);
  return effort === 0 ? EFFORT_DEFAULT : effort >= 1 ? Math.min(effort, EFFORT_MAX) : undefined;
}
