// Lets the handlers of pops hand their elements to the machine, which keeps them if `reliable-pops` covers the pop.
import { assert } from '../../base/assert.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import type { CommandContext } from '../context.ts';
import type { ElementPacker, PutBackCommand } from './elements.ts';
import type { KeptPop } from './saved.ts';

export const isKept = ({ args, command, keptPops, mayWait }: CommandContext, key: Handle): boolean =>
  mayWait && keptPops?.wants(args, key, command) === true;

/** Returns whether the running command's pop of this key is kept as a wake (kept-pops.ts). */
export const makesWake = (context: CommandContext, key: Handle): boolean =>
  context.comeKey !== 0 && !context.old.wakesAreNotKept && context.keptPops!.wakeTerm !== 0 && !isKept(context, key);

/** Returns the receiver of the elements that are about to be popped; undefined if they are not kept. */
export function beginKeeping(context: CommandContext, key: Handle): ElementPacker | undefined {
  if (!isKept(context, key) && !makesWake(context, key)) return undefined;
  assert(context.command?.popsElements === true, 'a command that pops declares it, so that a hold can stall it');
  return context.keptPops!.pack();
}

/** Keeps what the receiver has got. Must run before the elements are removed, which may delete the key. */
export function endKeeping(context: CommandContext, key: Handle, by: PutBackCommand, count: number): void {
  const keptPops = context.keptPops!;
  if (makesWake(context, key)) keptPops.add(keptPops.popOf(context.db.number, key, by, count, keptPops.wakeTerm));
  else keep(context, keptPops.popOf(context.db.number, key, by, count));
}

/** Keeps the element that is about to move from this key, if that move is covered. */
export function keepMove(
  context: CommandContext,
  key: Handle,
  by: PutBackCommand,
  element: Uint8Array,
  length: number,
): void {
  if (!isKept(context, key)) return;
  const keptPops = context.keptPops!;
  keptPops.pack().add(element, 0, length);
  keep(context, { ...keptPops.popOf(context.db.number, key, by, 1), isMove: true });
}

export function keep(context: CommandContext, pop: KeptPop): void {
  context.keptPops!.add(pop);
  context.listener?.kept?.(pop, context.sessionId !== 0);
}
