// Finds the declaration of a decoded command without making a string, and derives full names and errors.
//
// What must hold: names are lower case and unique among their siblings; subcommands have no subcommands; every
// write declares its effects and its growth, and every session command what it concerns.
// `lookup` is a hot path and indexes typed arrays directly.
import { assert, must } from '../base/assert.ts';
import { lacksCommand } from '../old/arrivals.ts';
import type { Old } from '../old/old.ts';
import type { Args } from '../resp/args.ts';
import { KEY_BYTES_MAX } from '../store/keyspace/record.ts';
import { printed } from './arguments.ts';
import type { CommandDeclaration, Declarations } from './declaration.ts';
import { longKey, unknownSubcommand, wrongArity } from './errors.ts';
import { pushKeyPositions } from './key-positions.ts';
import { readingVariant, type CommandSpec } from './spec.ts';

/** Makes letters lower case and leaves digits and dashes alone. For hashes only. */
const CASE_BIT = 0x20;

/** Open addressing, at most a quarter full; compares bytes without case. */
class NameIndex {
  readonly #mask: number;
  readonly #names: (Uint8Array | undefined)[];
  readonly #specs: (CommandSpec | undefined)[];

  constructor(specs: readonly CommandSpec[]) {
    let slots = 16;
    while (slots < specs.length * 4) slots *= 2;
    this.#mask = slots - 1;
    this.#names = new Array<Uint8Array | undefined>(slots).fill(undefined);
    this.#specs = new Array<CommandSpec | undefined>(slots).fill(undefined);
    for (const spec of specs) {
      assert(
        spec.name === spec.name.toLowerCase() && spec.name.length > 0,
        () => `command name '${spec.name}' is not lower case`,
      );
      const name = Buffer.from(spec.name, 'latin1');
      let slot = this.#hash(name, 0, name.length) & this.#mask;
      for (; this.#names[slot] !== undefined; slot = (slot + 1) & this.#mask) {
        assert(!this.#same(slot, name, 0, name.length), () => `command '${spec.name}' is declared twice`);
      }
      this.#names[slot] = name;
      this.#specs[slot] = spec;
    }
  }

  find(bytes: Uint8Array, start: number, end: number): CommandSpec | undefined {
    let slot = this.#hash(bytes, start, end) & this.#mask;
    while (this.#names[slot] !== undefined) {
      if (this.#same(slot, bytes, start, end)) return this.#specs[slot];
      slot = (slot + 1) & this.#mask;
    }
    return undefined;
  }

  /** FNV-1a over at most 16 bytes, since arguments can be long and names are not. */
  #hash(bytes: Uint8Array, start: number, end: number): number {
    const stop = Math.min(end, start + 16);
    let hash = 0x811c9dc5 ^ (end - start);
    for (let i = start; i < stop; i++) hash = Math.imul(hash ^ (bytes[i]! | CASE_BIT), 0x01000193);
    return hash ^ (hash >>> 15);
  }

  #same(slot: number, bytes: Uint8Array, start: number, end: number): boolean {
    const name = this.#names[slot]!;
    if (name.length !== end - start) return false;
    for (let i = 0; i < name.length; i++) {
      let c = bytes[start + i]!;
      if (c >= 0x41 && c <= 0x5a) c |= CASE_BIT;
      if (c !== name[i]) return false;
    }
    return true;
  }
}

function assertWrite(spec: CommandSpec | undefined): void {
  assert(
    spec?.class !== 'write' || (spec.propagates !== undefined && spec.events !== undefined),
    () => `the write '${spec?.name}' does not declare how it propagates, and which events it sends`,
  );
  assert(
    spec?.class !== 'write' || spec.grows !== undefined,
    () => `the write '${spec?.name}' does not declare how it grows`,
  );
  assert(
    spec?.grows !== 'never' || !spec.flags.includes('denyoom'),
    () => `'${spec?.name}' has the flag denyoom, and yet declares that it never grows`,
  );
}

function assertPlace(spec: CommandSpec | undefined): void {
  assert(
    (spec?.class === 'session') === (spec?.outsideLog !== undefined),
    () => `'${spec?.name}' must declare outsideLog if it is a session command, and only then`,
  );
}

export class CommandTable implements Declarations {
  readonly specs: readonly CommandSpec[];
  readonly #commands: NameIndex;
  readonly #subcommands = new Map<CommandSpec, NameIndex>();
  readonly #fullNames = new Map<CommandDeclaration, string>();
  /** Read-only variants of writes with `readsWhen`. */
  readonly #reading = new Map<CommandSpec, CommandSpec>();

  constructor(...families: ReadonlyArray<readonly CommandSpec[]>) {
    this.specs = families.flat();
    this.#commands = new NameIndex(this.specs);
    for (const spec of this.specs) {
      for (const each of [spec, spec.alone, spec.instead?.spec, ...(spec.subcommands ?? [])]) {
        assertWrite(each);
        assertPlace(each);
      }
      this.#fullNames.set(spec, spec.name);
      if (spec.alone !== undefined) this.#fullNames.set(spec.alone, spec.name);
      if (spec.instead !== undefined) this.#fullNames.set(spec.instead.spec, spec.name);
      if (spec.readsWhen !== undefined) {
        const reading = readingVariant(spec);
        this.#reading.set(spec, reading);
        this.#fullNames.set(reading, spec.name);
      }
      if (spec.subcommands === undefined) continue;
      this.#subcommands.set(spec, new NameIndex(spec.subcommands));
      for (const sub of spec.subcommands) {
        assert(sub.subcommands === undefined, () => `subcommand '${sub.name}' has subcommands`);
        assert(!this.#fullNames.has(sub), () => `subcommand '${sub.name}' is in two containers`);
        this.#fullNames.set(sub, `${spec.name}|${sub.name}`);
      }
    }
  }

  /**
   * Returns the declaration, for a container with a second argument the subcommand's. Undefined for an unknown one (see
   * `unknownError`). Ignores the arity.
   */
  lookup(args: Args): CommandSpec | undefined {
    if (args.count === 0) return undefined;
    const { bytes, starts, ends } = args;
    const spec = this.#commands.find(bytes, starts[0]!, ends[0]!);
    if (spec === undefined) return undefined;
    if (spec.readsWhen !== undefined) return spec.readsWhen(args) ? this.#reading.get(spec) : spec;
    if (spec.instead?.when(args) === true) return spec.instead.spec;
    if (spec.subcommands === undefined || args.count === 1) return spec;
    return this.#subcommands.get(spec)!.find(bytes, starts[1]!, ends[1]!);
  }

  /** Returns whether `lookup` gives this command for its name, whatever the other arguments are. */
  followsFromName(spec: CommandSpec): boolean {
    const { instead, name, readsWhen, subcommands } = spec;
    return (instead ?? readsWhen ?? subcommands) === undefined && this.lookupName(name) === spec;
  }

  /** Takes "get" or "config|get", in upper or lower case. */
  lookupName(name: string): CommandSpec | undefined {
    const [command, sub, ...more] = name.split('|').map((part) => Buffer.from(part, 'latin1'));
    if (command === undefined || more.length > 0) return undefined;
    const spec = this.#commands.find(command, 0, command.length);
    if (spec === undefined || sub === undefined) return spec;
    return this.#subcommands.get(spec)?.find(sub, 0, sub.length);
  }

  /** Returns "get", or "config|get" for a subcommand. */
  fullName(spec: CommandDeclaration): string {
    return must(this.#fullNames.get(spec), () => `'${spec.name}' is not in this table`);
  }

  /** Returns whether the command arrived after this machine version. */
  isLater(spec: CommandDeclaration, old: Old): boolean {
    return old.lacksCommands && lacksCommand(old, this.fullName(spec), spec.class === 'write');
  }

  unknownError(args: Args, hasRedis8Forms = false): string {
    const name = printed(args, 0);
    if (args.count > 1 && this.#commands.find(args.bytes, args.start(0), args.end(0)) !== undefined) {
      return unknownSubcommand(printed(args, 1), name);
    }
    if (args.count === 1 && hasRedis8Forms) return `ERR unknown command '${name.slice(0, 128)}'`;
    let shown = '';
    for (let i = 1; i < args.count && shown.length < 128; i++)
      shown += `'${printed(args, i).slice(0, 128 - shown.length)}' `;
    return `ERR unknown command '${name.slice(0, 128)}', with args beginning with: ${shown}`;
  }

  /** Returns an error text for a wrong number of arguments or a long key. */
  argumentsError(spec: CommandSpec, args: Args): string | undefined {
    const { arity } = spec;
    if (arity >= 0 ? args.count !== arity : args.count < -arity) return wrongArity(this.fullName(spec));
    return args.end(args.count - 1) - args.start(0) > KEY_BYTES_MAX ? longKeyError(spec, args) : undefined;
  }
}

function longKeyError(spec: CommandSpec, args: Args): string | undefined {
  let error: string | undefined;
  pushKeyPositions(spec, args, (position) => {
    const bytes = args.end(position) - args.start(position);
    if (bytes > KEY_BYTES_MAX) error ??= longKey(bytes, KEY_BYTES_MAX);
  });
  return error;
}
