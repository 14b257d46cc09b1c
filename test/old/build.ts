// The classes that recorded logs run on: those of this build, or of the release that recorded them.
import { createHash } from 'node:crypto';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { Audience, type EffectSink, EVERYONE } from '../../src/commands/effects/effects.ts';
import { Machine } from '../../src/engine/machine/machine.ts';
import { DEFINITION } from '../../src/features/all.ts';
import { EffectStream } from '../../src/server/effects/effect-stream.ts';
import { SnapshotRestore, SnapshotWriter } from '../../src/snapshots/format/machine-snapshot.ts';

export const THIS_BUILD = { DEFINITION, EffectStream, Machine, SnapshotRestore, SnapshotWriter };
export type Build = typeof THIS_BUILD;

const MODULES = [
  'features/all.js',
  'server/effects/effect-stream.js',
  'engine/machine/machine.js',
  'snapshots/format/machine-snapshot.js',
];

/** Loads the build whose main module `olderBuild` has returned. `more`: further modules, whose exports `T` names. */
export async function loadBuild<T extends Build = Build>(main: string, more: readonly string[] = []): Promise<T> {
  const build = {};
  for (const name of [...MODULES, ...more])
    Object.assign(build, await import(pathToFileURL(path.join(main, '../..', name)).href));
  return build as T;
}

export const checksumOf = (data: string | Uint8Array): string =>
  createHash('sha1').update(data).digest('hex').slice(0, 8);

/** Pushes each write's keyspace events to `seen`, and the commands that each audience gets. */
export function listenForEffects(build: Build, machine: Machine, seen: string[]): void {
  const textOf = (bytes: Uint8Array, start: number, end: number): string =>
    Buffer.from(bytes.subarray(start, end)).toString('latin1');
  const stream = (machine.listener = new build.EffectStream(() => machine));
  const listener: Parameters<EffectStream['add']>[0] = {
    audience: EVERYONE,
    commandBytesMax: Infinity,
    onEffects(effects) {
      if (effects.events.length > 0) seen.push(`events ${effects.events.map(({ event }) => event).join(' ')}`);
      const heard = Object.entries(Audience).map(([name, audience]) => {
        let text = '';
        const sink: EffectSink = {
          command: (db, { bytes }, start, end) => (text += `${db} ${textOf(bytes, start, end)}`),
          whole: ({ names, start, end }) => (text += `whole ${textOf(names.bytes, start, end)} `),
        };
        effects.propagate(audience, sink);
        return { name, text };
      });
      for (const [text, group] of Map.groupBy(heard, (each) => each.text))
        if (text !== '') seen.push(`for ${group.map(({ name }) => name).join(', ')}: ${text}`);
    },
    save() {
      const { length } = seen;
      return () => void (seen.length = length);
    },
    failed(thrown) {
      throw thrown;
    },
  };
  stream.add(listener, machine.keyspace);
}
