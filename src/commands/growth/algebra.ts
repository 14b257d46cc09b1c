// Bounds on stored unions, intersections and differences, of sets and of sorted sets.
import { type Handle, ValueType } from '../../store/keyspace/types.ts';
import { lookupSteps, searchSteps } from '../common/visits.ts';
import { setsOf } from '../set/values.ts';
import { openSource } from '../zset/sources.ts';
import { zsetsOf } from '../zset/values.ts';
import type { Gauge } from './gauge.ts';
import { Members } from './values.ts';

/** Returns the set or sorted set at argument `i`, or 0. */
function sourceAt(gauge: Gauge, i: number): Handle {
  const key = gauge.find(i);
  const type = key === 0 ? undefined : gauge.keyspace.type(key);
  return type === ValueType.set || type === ValueType.zset ? key : 0;
}

function sizeOf({ keyspace }: Gauge, key: Handle): number {
  if (key === 0) return 0;
  return (keyspace.type(key) === ValueType.set ? setsOf(keyspace) : zsetsOf(keyspace)).count(key);
}

/** Returns the first of the largest sources among the arguments [from, to); with the sign −1, of the smallest. */
function extremeOf(gauge: Gauge, from: number, to: number, sign: 1 | -1): Handle {
  let [extreme, extremeSize] = [0, -Infinity];
  for (let i = from; i < to; i++) {
    const key = sourceAt(gauge, i);
    const size = sign * sizeOf(gauge, key);
    if (size > extremeSize) [extreme, extremeSize] = [key, size];
  }
  return extreme;
}

/**
 * Returns members that are at least those of the result for the keys at arguments [from, to). A union counts a member
 * once if its largest source has it, so that many alike sources do not add up.
 */
export function resultOf(gauge: Gauge, operation: 'union' | 'inter' | 'diff', from: number, to: number): Members {
  const { keyspace } = gauge;
  const members = new Members();
  const base =
    operation === 'diff' ? sourceAt(gauge, from) : extremeOf(gauge, from, to, operation === 'union' ? 1 : -1);
  const own = openSource(keyspace, base, zsetsOf(keyspace).newView());
  for (own.seek(0); own.valid; own.next()) {
    own.load();
    members.add(own.memberEnd - own.memberStart);
  }
  const view = zsetsOf(keyspace).newView();
  for (let i = from; operation === 'union' && i < to; i++) {
    const key = sourceAt(gauge, i);
    const other = openSource(keyspace, key === base ? 0 : key, view);
    for (other.seek(0); other.valid; other.next()) {
      other.load();
      const { memberBytes, memberStart, memberEnd } = other;
      gauge.visit(lookupSteps(memberEnd - memberStart) + searchSteps(gauge, base));
      if (Number.isNaN(own.scoreOf(memberBytes, memberStart, memberEnd))) members.add(memberEnd - memberStart);
    }
  }
  return members;
}
