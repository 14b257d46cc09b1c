// A minimal single node for tests of commands. Every write is applied as one record, at the time that the test sets.
// Every read runs in read mode, where an expired key is first deleted by a record, as in the server. Replies are
// available as wire text and as plain values.
import { expect } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { ReplicatedSettings, REPLY_FORMS } from '../../src/base/replicated-settings.ts';
import { Users } from '../../src/commands/acl/users.ts';
import { CommandContext } from '../../src/commands/context.ts';
import { Scripting } from '../../src/commands/scripting/state.ts';
import type { CommandSpec } from '../../src/commands/spec.ts';
import { CommandTable } from '../../src/commands/table.ts';
import { Machine, MACHINE_VERSION } from '../../src/engine/machine/machine.ts';
import { DEFINITION } from '../../src/features/all.ts';
import { oldAt } from '../../src/old/old.ts';
import { Args } from '../../src/resp/args.ts';
import { Keyspace } from '../../src/store/keyspace/keyspace.ts';
import type { ValueTypeDefinition } from '../../src/store/keyspace/value-type.ts';
import { IN_OLD_FORMS, type Dialect } from './dialects.ts';
import { parseReply, RecordedReply, type ReplyValue } from './recorded-reply.ts';

export type Argument = string | number | bigint | Uint8Array;

export interface HarnessOptions {
  readonly databases?: number;
  readonly specs?: readonly CommandSpec[];
  readonly types?: readonly ValueTypeDefinition[];
  readonly protocol?: 2 | 3;
  readonly seed?: number;
  readonly dialect?: Dialect;
}

export class Harness {
  nowMs = 1_000_000;
  /** The keyspace's access clock, for OBJECT IDLETIME. */
  accessClockMs = 0;
  db = 0;
  index = 0;
  /** Total of the changes that writes have counted. */
  dirtyTotal = 0;
  readonly keyspace: Keyspace;
  readonly settings = new ReplicatedSettings();
  readonly reply: RecordedReply;
  readonly context: CommandContext;
  readonly table: CommandTable;
  readonly #args = new Args();

  constructor(options: HarnessOptions = {}) {
    this.keyspace = new Keyspace({
      databases: options.databases ?? 16,
      types: options.types ?? DEFINITION.types,
      hashKey: new Uint8Array(16).fill(7),
      clockMs: () => this.accessClockMs,
    });
    this.reply = new RecordedReply(options.protocol ?? 2);
    this.table = options.specs === undefined ? DEFINITION.table : new CommandTable(options.specs);
    this.context = new CommandContext(
      this.keyspace,
      this.settings,
      this.#args,
      this.reply,
      new Prng(options.seed ?? 1),
    );
    const { machineVersion, forms } = options.dialect ?? IN_OLD_FORMS;
    this.context.old = oldAt(machineVersion);
    this.settings['reply-forms'] = REPLY_FORMS.indexOf(forms);
    this.context.scripting = new Scripting(this.table);
    this.context.users = new Users();
    this.context.parts = new Machine(
      DEFINITION,
      { handlerThrew: () => undefined, diverged: () => undefined },
      () => 0,
    ).parts;
  }

  /**
   * Runs a command and returns its reply as a value: strings (latin1), numbers, arrays, null; an error is `{ error }`.
   */
  run(...args: Argument[]): ReplyValue {
    return this.runList(args);
  }

  /** Runs a command like `run`, for lists too long to spread into a call. */
  runList(args: readonly Argument[]): ReplyValue {
    return parseReply(this.#wire(args));
  }

  /** Runs a command and returns its reply as wire text (latin1). */
  wire(...args: Argument[]): string {
    return this.#wire(args);
  }

  #wire(args: readonly Argument[]): string {
    this.#fill(args);
    this.reply.clear();
    const spec = this.table.lookup(this.#args);
    if (spec === undefined) {
      this.reply.error(this.table.unknownError(this.#args, this.context.hasRedis8Forms));
      return this.reply.take();
    }
    const fault = this.table.argumentsError(spec, this.#args);
    if (fault !== undefined) {
      this.reply.error(fault);
      return this.reply.take();
    }
    if (spec.class === 'write') this.#apply(spec);
    else this.#read(spec);
    return this.reply.take();
  }

  #fill(args: readonly Argument[]): void {
    const parts = args.map((arg) => (arg instanceof Uint8Array ? arg : Buffer.from(String(arg), 'latin1')));
    // Pad with a byte on each side, to expose a handler that ignores its offsets.
    const bytes = Buffer.concat([Buffer.of(0xee), ...parts, Buffer.of(0xee)]);
    this.#args.reset(bytes);
    let at = 1;
    for (const part of parts) {
      this.#args.push(at, at + part.length);
      at += part.length;
    }
  }

  #prepare(spec: CommandSpec, mode: 'apply' | 'read'): void {
    const { context } = this;
    context.command = spec;
    context.mode = mode;
    context.nowMs = this.nowMs;
    context.db = this.keyspace.database(this.db);
    context.dirty = 0;
    context.expiredSeen = false;
  }

  #apply(spec: CommandSpec): void {
    this.#prepare(spec, 'apply');
    this.keyspace.beginRecord(++this.index, 0);
    const fault = spec.validate?.(this.#args);
    spec.handler(this.context);
    this.dirtyTotal += this.context.dirty;
    // If validate refuses a command, the handler must refuse it with the same text. The reverse need not hold.
    if (fault !== undefined && this.context.old.version >= MACHINE_VERSION)
      expect(this.reply.peek()).toBe(`-${fault}\r\n`);
  }

  #read(spec: CommandSpec): void {
    const { context } = this;
    context.logTimeMs = 0;
    for (;;) {
      this.#prepare(spec, 'read');
      const expired: Uint8Array[] = [];
      context.onExpired = (_database, key) => {
        const span = this.keyspace.keySpan(key);
        expired.push(span.bytes.slice(span.start, span.end));
      };
      const before = this.keyspace.digest();
      spec.handler(context);
      const after = this.keyspace.digest();
      // Tests make millions of reads, and an `expect` costs ten times as much as one.
      if (after.low !== before.low || after.high !== before.high || context.dirty !== 0)
        expect.fail(`${spec.name} is a read, and has changed the data`);
      const again = context.expiredSeen;
      this.#deleteExpired(expired);
      if (!again) return;
      // By that record's time all of it has run out; fields that have stay for the leader to delete.
      context.logTimeMs = this.nowMs;
      this.reply.clear();
    }
  }

  #deleteExpired(names: readonly Uint8Array[]): void {
    if (names.length === 0) return;
    this.keyspace.beginRecord(++this.index, 0);
    const db = this.keyspace.database(this.db);
    for (const name of names) {
      const key = db.find(name, 0, name.length);
      if (key !== 0 && db.isExpired(key, this.nowMs)) db.remove(key);
    }
  }
}
