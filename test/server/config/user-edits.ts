// Logs changed lines of users on a node that has no note.
import { expect } from 'vitest';
import { putLineEdits, putSettings, type RecordBuilder, RecordKind } from '../../../src/engine/machine/record-codec.ts';
import type { ManualNode } from '../manual-node.ts';

/** Gives users these rules, as edits that came after all their changes. Undefined removes a user. */
export function logUserLines({ engine, machine }: ManualNode, users: Record<string, string | undefined>): void {
  const names = Object.keys(users);
  const write = (builder: RecordBuilder): void => {
    putSettings(
      builder,
      names.map((name) => [`user ${name}`, users[name] === undefined ? ' ' : `digest ${users[name]}`]),
    );
    const edits = names.map((id) => {
      const madeMs = machine.stamps.find('user', id)?.timeMs ?? 1;
      return { id, madeMs, sinceMs: madeMs, had: [], assumed: '' };
    });
    putLineEdits(builder, { isCutOff: false, edits });
  };
  engine.submitInternal(RecordKind.setting, 0, write, (error) => expect(error).toBeUndefined());
}
