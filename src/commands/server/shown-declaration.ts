// Differences between a command's declaration and what COMMAND INFO shows. The declarations keep the flags of Redis 7.0,
// by which logs replay. Nothing here decides a right: see acl/categories.ts.
import type { CommandDeclaration } from '../declaration.ts';

/** Returns the declaration with the flags of Redis 8.8. */
export function asInRedis8(spec: CommandDeclaration): CommandDeclaration {
  if (spec.name === 'sinterstore') return { ...spec, keyFlags: ['OW', 'update', '/', 'RO', 'access'] };
  if (spec.name === 'wait') return { ...spec, flags: ['blocking'] };
  // Scripts may call Redis's blocking commands, which then answer at once.
  if (spec.flags.includes('blocking') && spec.group !== 'holdfast')
    return { ...spec, flags: spec.flags.filter((flag) => flag !== 'noscript') };
  return spec;
}
