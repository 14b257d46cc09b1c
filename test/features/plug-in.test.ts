// A feature that the core has never seen, and a core without any.
import { afterEach, expect, test } from 'vitest';
import { Key } from '../../src/base/registry.ts';
import { noEvents } from '../../src/commands/effects/events.ts';
import { changesNoKey } from '../../src/commands/effects/propagation.ts';
import type { MachinePart, PartSource, SavedParts } from '../../src/commands/machine-part.ts';
import { family } from '../../src/commands/spec.ts';
import type { Machine } from '../../src/engine/machine/machine.ts';
import { FEATURES } from '../../src/features/all.ts';
import { type Feature, loadServices } from '../../src/features/feature.ts';
import type { ServerHost } from '../../src/server/host.ts';
import { metricsSource } from '../../src/server/info/metrics-source.ts';
import { metricsText } from '../../src/server/info/metrics.ts';
import type { Service } from '../../src/server/service.ts';
import { SnapshotRestore } from '../../src/snapshots/format/machine-snapshot.ts';
import { ManualNode } from '../server/manual-node.ts';
import { silentReport } from '../snapshots/log-model.ts';
import { restored, snapshotOf } from '../snapshots/twins.ts';

class Tally implements MachinePart {
  count = 0;

  get digestText(): string {
    return this.count === 0 ? '' : `tally=${this.count};`;
  }

  save(): SavedParts {
    return this.count === 0 ? { fields: {} } : { fields: { tally: 1 }, bytes: [Uint8Array.of(this.count)] };
  }

  load(source: PartSource): void {
    this.count = source.take(Number(source.fields['tally'] ?? 0))[0] ?? 0;
  }
}

const TALLY = new Key<Tally>('the tally');
const SEEN = new Key<string[]>('the commands seen');
const command = family({ group: 'holdfast', since: '0.1.0', arity: 2, summary: 'For tests' });

function start({ apis, checks, engine, observers }: ServerHost): Service {
  const part = engine.machine.parts.get(TALLY);
  const seen = apis.add(SEEN, []);
  observers.add({ ran: ({ command }) => void seen.push(command!.name), recordEnded: () => undefined });
  checks.add({
    gateName: 'toy',
    refusal: (_session, { name }) => (name === 'del' ? 'ERR not here' : undefined),
    stalls: () => false,
  });
  return {
    info: [
      {
        section: 'tally',
        own: { title: 'Tally', after: 'cpu', byDefault: true },
        fields: () => [['tally', part.count]],
      },
    ],
    writeMetrics: (text) => text.one('holdfast_tally', 'gauge', 'Count', part.count),
  };
}

const tally: Feature = {
  subcommands: [
    command('tally', {
      flags: ['write'],
      grows: 'carried',
      propagates: changesNoKey,
      events: noEvents,
      handler: ({ parts, reply }) => reply.integer(++parts.get(TALLY).count),
    }),
    command('seen', {
      outsideLog: { concerns: 'node', catchesUp: false },
      handler: ({ reply, server }) => reply.simple(server.apis.get(SEEN).join()),
    }),
  ],
  help: ['TALLY', '    Count.'],
  install: ({ parts }) => void parts.add(TALLY, new Tally()),
  loadService: () => Promise.resolve({ start }),
};

afterEach(() => {
  ManualNode.features = FEATURES;
  ManualNode.serverOptions = {};
});

async function nodeWith(features: readonly Feature[]): Promise<{ node: ManualNode; ask: (line: string) => string }> {
  ManualNode.serverOptions = { services: await loadServices(features) };
  ManualNode.features = features;
  const node = ManualNode.leader();
  const socket = node.connect();
  const ask = (line: string): string => {
    socket.send(line);
    node.commitAll();
    return socket.take();
  };
  return { node, ask };
}

function reloaded(machine: Machine): Machine {
  const { rdb, sidecar } = snapshotOf(machine);
  const restore = new SnapshotRestore(machine.definition, silentReport, () => 0, sidecar);
  restore.feed(rdb);
  return restore.end();
}

test('a feature brings commands, help, a check, an observer, INFO and metrics', async () => {
  const { node, ask } = await nodeWith([...FEATURES, tally]);
  expect(['SET k v', 'HOLDFAST TALLY', 'DEL k', 'HOLDFAST SEEN'].map(ask)).toEqual([
    '+OK\r\n',
    ':1\r\n',
    '-ERR not here\r\n',
    '+set,tally\r\n',
  ]);
  expect(ask('HOLDFAST HELP')).toMatch(/\+STATUS[^]*\+TALLY\r\n\+ {4}Count\.\r\n\+TRANSFER/);
  expect(ask('INFO')).toMatch(/# CPU[^#]*# Tally\r\ntally:1\r\n/);
  expect(metricsText(metricsSource(node.server))).toContain('\nholdfast_tally 1\n');
});

test("a feature's state is in the digest and in snapshots, behind the bytes of others", async () => {
  const { node, ask } = await nodeWith([...FEATURES, tally]);
  expect(ask(`HOLDFAST ONCE ${node.clock.wallMs()}-a INCR n`)).toBe(':1\r\n');
  const before = node.machine.digest();
  ask('HOLDFAST TALLY');
  expect(node.machine.digest()).not.toEqual(before);
  const copy = reloaded(node.machine);
  expect([copy.parts.get(TALLY).count, copy.digest()]).toEqual([1, node.machine.digest()]);
  expect(() => restored(snapshotOf(node.machine))).toThrow(/it has extra bytes/);
});

test('the core serves without features, and stores what it would with unused ones', async () => {
  const snapshotWith = async (features: readonly Feature[]): Promise<unknown> => {
    const { node, ask } = await nodeWith(features);
    expect(['SET k v', 'GET k'].map(ask)).toEqual(['+OK\r\n', '$1\r\nv\r\n']);
    return snapshotOf(node.machine);
  };
  expect(await snapshotWith([])).toEqual(await snapshotWith(FEATURES));
});

test('features that are not in use run nothing for a command', async () => {
  const { node, ask } = await nodeWith(FEATURES);
  ask('SET k v');
  expect([node.server.checks.all, node.server.observers.all]).toEqual([[], []]);
});
