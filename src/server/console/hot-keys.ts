// Finds the most used keys for the console: counts the next commands of this node's clients, those of scripts too.
// Stops after a while, to spare a busy node. A search by HOTKEYS may run at the same time.
import { denialOf, scopeIn } from '../../commands/acl/denials.ts';
import type { User } from '../../commands/acl/user.ts';
import { pushKeyPositions } from '../../commands/key-positions.ts';
import type { ServerHost } from '../host.ts';
import { KeyTally, talliedKey } from '../info/key-tally.ts';
import type { CommandUse } from '../info/usage.ts';
import { argsOf, textOrBytes, type JsonReply } from './json-replies.ts';

const COMMANDS_MAX = 10_000;
const WATCH_MS_MAX = 3000;
const SHOWN_MAX = 50;

export type HotKeysHost = Pick<ServerHost, 'engine' | 'options' | 'table' | 'watching'>;

export interface HotKeys {
  readonly commands: number;
  readonly ms: number;
  readonly keys: ReadonlyArray<{
    readonly db: number;
    readonly key: JsonReply;
    readonly count: number;
    readonly writes: number;
  }>;
}

/** Counts keys by the name "DATABASE KEY". */
class Counts {
  readonly #uses = new KeyTally();
  readonly #writes = new KeyTally();
  commands = 0;

  add({ args, command, db }: CommandUse): void {
    this.commands++;
    pushKeyPositions(command, args, (position) => {
      const name = `${db} ${talliedKey(args, position)}`;
      this.#uses.add(name, 1);
      if (command.flags.includes('write')) this.#writes.add(name, 1);
    });
  }

  get hottest(): HotKeys['keys'] {
    return this.#uses.heaviest(SHOWN_MAX).map(({ key: name, weight: count }) => ({
      db: Number.parseInt(name, 10),
      key: textOrBytes(Buffer.from(name.slice(name.indexOf(' ') + 1), 'latin1')),
      count,
      writes: Math.min(count, this.#writes.weightOf(name)),
    }));
  }
}

/** The names of other clients' keys need the right to MONITOR, which shows them too. */
function refusal(user: User, { engine, table }: HotKeysHost): string | undefined {
  const args = argsOf(['MONITOR']);
  return denialOf(user, table, table.lookup(args)!, args, 'toplevel', scopeIn(engine.machine, 0))?.text;
}

const mayUse = ({ state }: User, db: number): boolean =>
  state.selectors.some(({ databases }) => databases?.has(db) ?? true);

/** Looks only at the user's databases. Returns the reason if the user may not see the keys. */
export async function watchHotKeys(user: User, server: HotKeysHost): Promise<HotKeys | string> {
  const refused = refusal(user, server);
  if (refused !== undefined) return refused;
  const { clock } = server.options;
  const counts = new Counts();
  const startedMs = clock.monotonicMs();
  await new Promise<void>((resolve) => {
    const finish = (): void => {
      unobserve();
      resolve();
    };
    const unobserve = server.watching.usage.observe((use) => {
      if (use.hasWaited || use.command.flags.includes('admin') || !mayUse(user, use.db)) return;
      counts.add(use);
      if (counts.commands === COMMANDS_MAX) finish();
    });
    clock.after(WATCH_MS_MAX, finish);
  });
  const ms = Math.round(clock.monotonicMs() - startedMs);
  return refusal(user, server) ?? { commands: counts.commands, ms, keys: counts.hottest };
}
