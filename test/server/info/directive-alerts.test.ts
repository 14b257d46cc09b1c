// Members compare the directives that must be the same, and snapshotters' objections are alerts too.
import { afterEach, expect, test } from 'vitest';
import type { Alert } from '../../../src/base/alert.ts';
import { MACHINE_VERSION } from '../../../src/base/machine-version.ts';
import { directive, DIRECTIVE_NAMES } from '../../../src/server/config/directives.ts';
import { answerAsWitness } from '../../../src/server/info/directive-alerts.ts';
import { ManualNode } from '../manual-node.ts';

afterEach(() => {
  ManualNode.serverOptions = {};
});

/** Returns a node for each line of directives. `fingerprints`: those of their keys. */
function nodesOf(lines: readonly string[], fingerprints: readonly string[] = []): ManualNode[] {
  return lines.map((line, place) => {
    ManualNode.serverOptions = { nodeId: place + 1, keyFingerprint: fingerprints[place] };
    return ManualNode.leader(...line.split(' ').filter((arg) => arg !== ''));
  });
}

/** Returns the alerts that the first node gathers, and all that the nodes have sent. */
function gathered(nodes: readonly ManualNode[]): { alerts: readonly Alert[]; sent: string } {
  let alerts: readonly Alert[] = [];
  let sent = '';
  nodes[0]!.server.alerts.gather((all) => (alerts = all));
  nodes[0]!.answerStatus(true);
  for (const [place, node] of nodes.entries())
    for (const message of node.outbox.splice(0)) {
      if (message.type !== 'to-engine') continue;
      sent += Buffer.from(message.payload).toString();
      nodes[message.to - 1]!.server.fromEngine(place + 1, message.payload);
    }
  return { alerts, sent };
}

const differences = (lines: readonly string[], fingerprints?: readonly string[]): string[] =>
  gathered(nodesOf(lines, fingerprints)).alerts.flatMap(({ name, text }) =>
    name === 'directives-differ' ? text.replace('The members do not agree on ', '') : [],
  );

test.each([
  ['databases', '32'],
  ['follower-role', 'master'],
  ['min-replicas-to-write', '1'],
  ['token-audience', 'us'],
  ['audit-log', '/audit'],
  ['object-store', '/backup'],
  ['object-store-key-file', '/keys'],
  ['cluster-name', 'shop'],
])('a member that lacks the line %s is an alert', (name, value) => {
  const line = `--${name} ${value}`;
  expect(differences([line, '', line])).toEqual([`${name}: n1, n3 against n2`]);
});

test("a node's own directives, and the paths of its files, may differ", () => {
  const lines = [1, 2, 3].map(
    (n) => `--port 700${n} --memcached-port 800${n} --timeout ${n} --audit-log /a${n} --object-store-key-file /k${n}`,
  );
  expect(differences(lines, ['same', 'same', 'same'])).toEqual([]);
  expect(differences(lines, ['same', 'same', 'other'])).toEqual(['object-store-key-file: n1, n2 against n3']);
});

test('ports are compared by their distance from the client port, where a node has them', () => {
  expect(differences(['--memcached-port 11211', '', '--memcached-port 11211'])).toEqual([]);
  expect(differences(['--memcached-port 11211', '', '--port 7000 --memcached-port 11211'])).toEqual([
    'memcached-port: n1 against n3',
  ]);
});

test('a witness is compared in disk-encryption alone', () => {
  const line = '--object-store-key-file /keys --disk-encryption yes --databases 32';
  const nodes = nodesOf([line, line, '']);
  const { options, questions } = nodes[2]!.server;
  answerAsWitness(questions, options.config.values);
  nodes[0]!.server.questions.peersMet(
    [2, 3].map((id) => ({ id, name: `n${id}`, machineVersion: MACHINE_VERSION, hasData: id === 2 })),
  );
  expect(gathered(nodes).alerts.flatMap(({ name, text }) => (name === 'directives-differ' ? text : []))).toEqual([
    'The members do not agree on disk-encryption: n1, n2 against n3',
  ]);
});

test('neither an alert nor a message shows a secret', () => {
  const { alerts, sent } = gathered(nodesOf(['hush-1', 'hush-2', 'hush-1'].map((one) => `--standby-password ${one}`)));
  expect(alerts.map(({ text }) => text)).toContain('The members do not agree on standby-password: n1, n3 against n2');
  expect(sent + JSON.stringify(alerts)).not.toContain('hush');
});

test("a directive that its text calls the same on every node is not the node's own", () => {
  const same = DIRECTIVE_NAMES.filter((name) => /the same on (every|all)/i.test(directive(name).docs));
  expect(same.filter((name) => directive(name).scope === 'node')).toEqual([]);
});

test.each([
  ['keys', 'backup-keys-missing'],
  ['retention', 'retention-differs'],
])('a snapshotter that objects by its %s is the alert %s', (objection, name) => {
  const nodes = nodesOf(['', '', '']);
  const found = (): string[] => gathered(nodes).alerts.flatMap((alert) => (alert.name === name ? alert.text : []));
  const report = { name: 'odd one', state: 'idle', fault: '' };
  nodes[1]!.server.snapshots.report(JSON.stringify({ ...report, objection }));
  expect(found()).toEqual([expect.stringMatching(/: odd one$/)]);
  nodes[1]!.server.snapshots.report(JSON.stringify(report));
  expect(found()).toEqual([]);
});
