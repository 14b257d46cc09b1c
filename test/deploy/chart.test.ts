// The chart's manifests: the product accepts what each pod is given, and names, ports and selectors fit together.
import { X509Certificate } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { HELM, whyMissing } from '../../scripts/newer-servers.mjs';
import { read } from '../docs/markdown.ts';
import { tempDir } from '../lib/temp-dir.ts';
import { CHART, helm, Release, valuesFile } from './helm.ts';

beforeEach((context) => context.skip(whyMissing(HELM) !== undefined, whyMissing(HELM)));

const EVERYTHING = {
  replicas: 2,
  witness: { enabled: true },
  shards: 3,
  tier: { enabled: true, diskReserve: '20%', ephemeralStorage: '50Gi' },
  tls: { enabled: true, authClients: true },
  backup: {
    url: 's3://bucket/prefix?endpoint=http://store:9000&region=eu-central-1',
    credentialsSecret: 'bucket',
    encryptionSecret: 'keys',
    restoreIfEmpty: true,
  },
  metrics: { serviceMonitor: { enabled: true, labels: { release: 'prometheus' } }, alerts: { enabled: true } },
  spread: { nodes: 'required', zones: 'required' },
  shutdownDelaySeconds: 40,
  config: { 'shutdown-timeout': 60 },
  image: { pullSecrets: ['pull'] },
  podLabels: { team: 'shop' },
  podAnnotations: { note: 'a' },
  nodeSelector: { disk: 'ssd' },
  tolerations: [{ operator: 'Exists' }],
  extraEnv: [{ name: 'HOLDFAST_LOGLEVEL', value: 'verbose' }],
  extraVolumes: [{ name: 'extra', emptyDir: {} }],
  extraVolumeMounts: [{ name: 'extra', mountPath: '/extra' }],
};
const CASES = Object.entries({ defaults: {}, 'one node': { replicas: 1, shards: 1 }, everything: EVERYTHING });

test.for(CASES)('helm lint accepts %s', ([, values]) => {
  expect(helm(['lint', '--strict', CHART, '--values', valuesFile(values)])).toContain('0 chart(s) failed');
});

test.for(CASES)('each member of %s has a valid configuration that names exactly its shard', ([, values]) => {
  const release = new Release(values);
  const members = release.members.map((pod) => ({ pod, config: release.configOf(pod) }));
  expect(members.length).toBeGreaterThan(0);
  for (const { pod, config } of members) {
    const shard = members.filter((other) => other.config.shard === config.shard);
    expect(config.peers).toEqual(
      shard.map((each) => ({ id: each.config['node-id'], host: each.pod.host, peerPort: 16379, clientPort: 6379 })),
    );
    expect(pod.spec.containers[0].ports).toEqual([
      { name: 'redis', containerPort: config.port || config['tls-port'] },
      { name: 'peer', containerPort: 16379 },
      { name: 'http', containerPort: config['http-port'] },
    ]);
    expect(pod.spec.containers[0].volumeMounts).toContainEqual({ name: 'data', mountPath: config.dir });
    expect(config.requirepass).toHaveLength(32);
    expect(config['cluster-secret']).toHaveLength(64);
    expect(config['cluster-name']).toBe('shop-db-holdfast');
    expect(pod.spec.terminationGracePeriodSeconds).toBeGreaterThan(
      config['shutdown-delay'] + config['shutdown-timeout'],
    );
  }
});

test('pods start together, and find each other before they are ready', () => {
  const release = new Release();
  expect(release.one('StatefulSet', 'db-holdfast').spec).toMatchObject({ podManagementPolicy: 'Parallel' });
  expect(release.one('Service', 'db-holdfast-nodes').spec).toMatchObject({
    clusterIP: 'None',
    publishNotReadyAddresses: true,
  });
});

test('clients reach only members with data; a disruption budget counts the witness, and no hook', () => {
  const release = new Release({ replicas: 2, shards: 2, witness: { enabled: true } });
  const [s1, s2] = ['s1', 's2'].map((shard) => ['0', '1', 'witness-0'].map((end) => `db-holdfast-${shard}-${end}`));
  const selected = (kind: string, name: string): string[] => {
    const { selector } = release.one(kind, name).spec;
    return release.selected(selector.matchLabels ?? selector);
  };
  expect(selected('Service', 'db-holdfast')).toEqual([...s1!.slice(0, 2), ...s2!.slice(0, 2)]);
  expect(selected('Service', 'db-holdfast-nodes')).toEqual([...s1!, ...s2!]);
  expect(selected('PodDisruptionBudget', 'db-holdfast-s2')).toEqual(s2);
  expect(selected('StatefulSet', 'db-holdfast-s1')).toEqual(s1!.slice(0, 2));
  expect(selected('StatefulSet', 'db-holdfast-s1-witness')).toEqual(s1!.slice(2));
});

test('a witness has no data, is ready when it votes, and has the files for its preStop hook', () => {
  const release = new Release({ replicas: 2, witness: { enabled: true } });
  expect(
    release.members.map((pod) => {
      const { startupProbe, readinessProbe } = pod.spec.containers[0];
      return [release.configOf(pod)['member-data'], startupProbe.httpGet.path, readinessProbe.httpGet.path];
    }),
  ).toEqual([
    [true, '/voting', '/ready'],
    [true, '/voting', '/ready'],
    [false, '/voting', '/voting'],
  ]);
  const witness = release.members[2]!;
  const [, script, peers] = witness.spec.containers[0].lifecycle!.preStop.exec.command;
  expect(release.filesOf(witness)[script!]).toBe(read('deploy/helm/holdfast/files/witness-stop.mjs'));
  expect(release.filesOf(witness)[peers!]).toBe(release.variablesOf(witness)['HOLDFAST_PEERS']);
});

test.for([
  ['', { emptyDir: { sizeLimit: '100Gi' } }],
  ['ssd', { ephemeral: { volumeClaimTemplate: { spec: { storageClassName: 'ssd' } } } }],
] as const)('members with data get a volume for their tier, of the class "%s"', ([storageClass, volume]) => {
  const tier = { enabled: true, memory: '6gb', size: '100Gi', storageClass };
  const release = new Release({ replicas: 2, witness: { enabled: true }, backup: { url: 's3://bucket' }, tier });
  const [member, , witness] = release.members;
  expect(release.configOf(member!)).toMatchObject({ 'tier-memory': 6 * 2 ** 30, 'tier-disk-max': 95 * 2 ** 30 });
  const mountPath = release.configOf(member!)['tier-dir'];
  expect(member!.spec.containers[0].volumeMounts).toContainEqual({ name: 'tier', mountPath });
  expect(member!.spec.volumes!.find(({ name }) => name === 'tier')).toMatchObject(volume);
  expect(release.configOf(witness!)['tier-dir']).toBe('');
  expect(() => new Release({ tier })).toThrow(/tier.enabled needs backup.url/);
});

test('a tier leaves its reserve free, and each pod that has one requests ephemeral storage', () => {
  const values = { replicas: 2, witness: { enabled: true }, backup: { url: 's3://bucket' } };
  const resourcesOf = (release: Release): object[] =>
    [...release.members.slice(1), release.one('CronJob', 'db-holdfast-verify').spec.jobTemplate.spec.template].map(
      ({ spec }) => spec.containers[0].resources,
    );
  const plain = new Release({ ...values, tier: { enabled: true } });
  expect(plain.configOf(plain.members[0]!)['tier-disk-reserve']).toEqual({ bytes: 0, percent: 0 });
  expect(JSON.stringify(plain.manifests)).not.toContain('ephemeral-storage');

  const tier = { enabled: true, diskReserve: '20%', ephemeralStorage: '50Gi' };
  const release = new Release({ ...values, tier });
  const { args } = release.one('CronJob', 'db-holdfast-verify').spec.jobTemplate.spec.template.spec.containers[0];
  expect(args?.join(' ')).toContain('--tier-dir /tier --tier-disk-reserve 20%');
  expect(release.members.map((pod) => release.configOf(pod)['tier-disk-reserve'].percent)).toEqual([20, 20, 0]);
  const withTier = { requests: { cpu: '500m', memory: '2Gi', 'ephemeral-storage': '50Gi' }, limits: { memory: '2Gi' } };
  expect(resourcesOf(release)).toEqual([withTier, resourcesOf(plain)[1], withTier]);
  expect(resourcesOf(new Release({ ...values, tier: { ...tier, enabled: false } }))).toEqual(resourcesOf(plain));

  expect(() => new Release({ ...values, tier: { ...tier, storageClass: 'ssd' } })).toThrow(/tier.ephemeralStorage/);
  expect(() => new Release({ ...values, tier: { ...tier, diskReserve: '20Gi' } })).toThrow(/diskReserve/);
  expect(() => new Release({ config: { 'tier-disk-reserve': '1gb' } })).toThrow(/use tier.diskReserve/);
});

test('shards divide all slots, and each has the others as seeds', () => {
  const release = new Release({ shards: 3, replicas: 1 });
  const variables = release.members.map((pod) => release.variablesOf(pod));
  expect(variables.map((each) => each['HOLDFAST_SHARD_SLOTS'])).toEqual(['0-5460', '5461-10921', '10922-16383']);
  const larger = new Release({ shards: 2, replicas: 3 });
  const shardOf = (pod: (typeof larger.members)[number]): unknown => larger.configOf(pod).shard;
  for (const pod of larger.members)
    expect(larger.configOf(pod)['shard-seeds']).toEqual(
      larger.members.filter((other) => shardOf(other) !== shardOf(pod)).map(({ host }) => ({ host, port: 6379 })),
    );
});

test('a change of directives restarts the pods, and a change of members or shards does not', () => {
  const template = (values: object): object => new Release(values).one('StatefulSet', 'db-holdfast-s1').spec.template;
  const before = template({ shards: 2 });
  expect(template({ shards: 3, replicas: 5 })).toEqual(before);
  expect(template({ shards: 2, config: { maxmemory: '1gb' } })).not.toEqual(before);
  expect(template({ shards: 2, config: { hz: 20 } })).not.toEqual(before);
});

test('directives of every type arrive as they were meant', () => {
  const config = {
    maxmemory: 4_000_000_000,
    'protected-mode': false,
    'object-store': '',
    'snapshot-log-bytes': '2gb',
    'client-output-buffer-limit': ['normal 1mb 0 0', 'pubsub 2mb 0 0'],
  };
  const release = new Release({ config, image: { tag: 20_260_131 } });
  expect(release.configOf(release.members[0]!)).toMatchObject({
    maxmemory: 4_000_000_000,
    'protected-mode': false,
    'object-store': '',
    'snapshot-log-bytes': 2 ** 31,
    'client-output-buffer-limit': { normal: { hardBytes: 2 ** 20 }, pubsub: { hardBytes: 2 ** 21 } },
  });
  expect(release.members[0]!.spec.containers[0].image).toBe('holdfast:20260131');
});

test('the certificate names the Service and every pod, and TLS is the only way in', () => {
  const release = new Release(EVERYTHING);
  for (const pod of release.members) {
    const [config, files] = [release.configOf(pod), release.filesOf(pod)];
    expect(config).toMatchObject({ port: 0, 'tls-cluster': 'yes', 'object-store': EVERYTHING.backup.url });
    const certificate = new X509Certificate(files[config['tls-cert-file']]!);
    expect(certificate.verify(new X509Certificate(files[config['tls-ca-cert-file']]!).publicKey)).toBe(true);
    expect(files[config['tls-key-file']]).toContain('PRIVATE KEY');
    for (const host of [pod.host, 'db-holdfast', 'db-holdfast.shop.svc.cluster.local'])
      expect(certificate.checkHost(host), host).toBeDefined();
  }
});

test("the chart's secrets outlive the release, and none is made beside the user's own", () => {
  const kept = new Release({ tls: { enabled: true } }).all('Secret').map(({ metadata }) => metadata.annotations);
  expect(kept).toEqual([{ 'helm.sh/resource-policy': 'keep' }, { 'helm.sh/resource-policy': 'keep' }]);
  const own = new Release({ auth: { existingSecret: 'a' }, tls: { enabled: true, existingSecret: 't' } });
  expect(own.all('Secret')).toEqual([]);
  expect(own.members[0]!.spec.volumes!.flatMap(({ secret }) => secret?.secretName ?? [])).toEqual(['a', 't']);
});

test('every pod meets the restricted Pod Security Standard, and has a read-only root', () => {
  const release = new Release(EVERYTHING);
  for (const { spec } of [...release.members, ...release.jobs]) {
    expect(spec.securityContext).toMatchObject({ runAsNonRoot: true, seccompProfile: { type: 'RuntimeDefault' } });
    expect(spec.containers[0].securityContext).toEqual({
      allowPrivilegeEscalation: false,
      readOnlyRootFilesystem: true,
      capabilities: { drop: ['ALL'] },
    });
  }
});

test('the ServiceMonitor selects the headless Service, and all alerts concern this release only', () => {
  const release = new Release({ ...EVERYTHING, shards: 2 });
  const selector = Object.entries(release.one('ServiceMonitor', 'db-holdfast').spec.selector.matchLabels!);
  const services = release
    .all('Service')
    .filter(({ metadata }) => selector.every(([k, v]) => metadata.labels[k] === v));
  expect(services.map(({ metadata }) => metadata.name)).toEqual(['db-holdfast-nodes']);
  const { rules } = release.one('PrometheusRule', 'db-holdfast').spec.groups[0]!;
  expect(rules.map(({ expr }) => expr)).toEqual(
    [...read('deploy/helm/holdfast/files/prometheus-alerts.yml').matchAll(/expr: (.*)/g)].map(
      ([, expr]) => `(${expr}) and on (job) up{job=~"shop/(db-holdfast-s1|db-holdfast-s2)"}`,
    ),
  );
});

test.for([
  [{ replica: 3 }, /'replica' not allowed/],
  [{ replicas: 0 }, /\/replicas/],
  [{ spread: { nodes: 'hard' } }, /\/spread\/nodes/],
  [{ backup: { url: 'bucket' } }, /\/backup\/url/],
  [{ replicas: 1, witness: { enabled: true } }, /witness.enabled needs 2 to 6 replicas/],
  [{ backup: { restoreIfEmpty: true } }, /needs backup.url/],
  [{ tls: { existingSecret: 't' } }, /needs tls.enabled/],
  [{ metrics: { alerts: { enabled: true } } }, /needs metrics.serviceMonitor.enabled/],
  [{ config: { RequirePass: 'a' } }, /config.RequirePass is set by the chart: use auth.existingSecret/],
  [{ config: { maxmemroy: '1gb' } }, /config.maxmemroy is no directive/],
  [{ recovery: null, jobs: null, upgrade: null }, /use --reset-then-reuse-values/],
  [{ image: { digest: 'latest' } }, /\/image\/digest/],
  [{ recovery: { toMoment: 'a1 2026-01-31T12:00:00' } }, /\/recovery\/toMoment/],
  [{ recovery: { toMoment: 'a1 ignore-checkpoints' } }, /\/recovery\/toMoment/],
  [{ recovery: { toMoment: 'a1 5' } }, /needs backup.url/],
  [{ recovery: { toMoment: 'a1 5', fromSurvivor: 'b2 n2' } }, /clear that of an earlier recovery/],
  [{ recovery: { fromSurvivor: 'a1 n2' }, shards: 2 }, /cannot be used with shards/],
  [{ service: { loadBalancerSourceRanges: ['10.0.0.0/8'] } }, /needs service.type LoadBalancer/],
] as const)('%j is refused', ([values, error]) => {
  expect(() => new Release(values)).toThrow(error);
});

test.for([{ toMoment: 'a1 5' }, { fromSurvivor: 'a1 n2' }])("the manual's recoveries work after %j", (recovery) => {
  const installed = valuesFile({ backup: { url: 's3://bucket' }, recovery });
  const commands = read('docs/recovery.md').match(/^helm upgrade [^`]*/gm)!;
  expect(commands).toHaveLength(3);
  for (const command of commands) {
    const settings = command.match(/recovery\.\w+=('.*')?/g)!.map((setting) => `--set=${setting.replaceAll("'", '')}`);
    expect(helm(['template', 'db', CHART, '--values', installed, ...settings])).toMatch(/restore-[\w-]+: "9f3a/);
  }
});

test.for([
  ['toMoment', 'restore-to-moment', 'a1 5 ignore-checkpoints'],
  ['toMoment', 'restore-to-moment', 'a1 5 users-of-moment'],
  ['fromSurvivor', 'restore-from-survivor', 'a1 n2 ignore-checkpoints'],
  ['fromSurvivor', 'restore-from-survivor', 'a1 n2 5 ignore-checkpoints'],
] as const)('recovery.%s sets %s to %s', ([value, directive, order]) => {
  const release = new Release({ backup: { url: 's3://bucket' }, recovery: { [value]: order } });
  expect(release.configOf(release.members[0]!)).toMatchObject({ [directive]: order.split(' ') });
});

test('the longest name fits a StatefulSet, and a longer one is refused', () => {
  const values = { fullnameOverride: 'a'.repeat(40), shards: 10, replicas: 2, witness: { enabled: true } };
  const names = new Release(values).all('StatefulSet').map(({ metadata }) => metadata.name);
  expect(names.at(-1)).toHaveLength(52);
  expect(() => helm(['template', 'a'.repeat(32), CHART])).toThrow(/set fullnameOverride/);
});

test('members hold the machine version and take a recovery order, by variables that earlier releases ignore', () => {
  const release = new Release({ backup: { url: 's3://bucket' }, recovery: { toMoment: 'a1 2026-01-31T12:00:00Z' } });
  const pod = release.members[0]!;
  expect(release.configOf(pod)).toMatchObject({
    'machine-version-hold': true,
    'restore-to-moment': ['a1', '2026-01-31T12:00:00Z'],
    'restore-from-survivor': [],
  });
  expect(release.filesOf(pod)['/etc/holdfast/holdfast.conf']).not.toMatch(/hold |restore-to|previous/);
  const without = new Release({ backup: { url: 's3://bucket' } });
  expect(without.members[0]!.spec, 'taking the order back restarts no pod').toEqual(pod.spec);
});

test("a platform's rules reach every object and every pod", () => {
  const nodeAffinity = { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [] } };
  const away = { weight: 1, podAffinityTerm: { topologyKey: 'rack' } };
  const digest = `sha256:${'9f'.repeat(32)}`;
  const release = new Release({
    image: { tag: 'v1', digest },
    commonLabels: { team: 'shop', 'app.kubernetes.io/name': 'not this one' },
    podAnnotations: { sidecar: 'yes', cost: 'a' },
    jobs: { podAnnotations: { sidecar: 'no' }, resources: { limits: { cpu: 1 } } },
    affinity: { nodeAffinity, podAntiAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [away] } },
    serviceAccount: { annotations: { role: 'backup' } },
    persistence: { annotations: { tier: 'gold' } },
    backup: { url: 's3://bucket' },
    recovery: { fromSurvivor: 'a1 n2' },
    networkPolicy: { enabled: true },
  });
  for (const { metadata } of [...release.manifests, ...release.members, ...release.jobs])
    expect(metadata.labels, metadata.name).toMatchObject({
      team: 'shop',
      'app.kubernetes.io/name': expect.stringMatching(/^holdfast/) as string,
    });
  const accounts = release.all('ServiceAccount').map(({ metadata }) => metadata);
  expect(accounts).toMatchObject([{ annotations: { role: 'backup' } }, { annotations: { role: 'backup' } }]);
  expect(release.jobs).toHaveLength(6);
  for (const { metadata, spec } of release.jobs) {
    expect(metadata.annotations).toMatchObject({ sidecar: 'no', cost: 'a' });
    expect(spec).toMatchObject({ affinity: { nodeAffinity }, containers: [{ image: `holdfast:v1@${digest}` }] });
    expect(accounts.map(({ name }) => name)).toContain((spec as { serviceAccountName?: string }).serviceAccountName);
  }
  expect(release.resizeHook.spec.containers[0]).toMatchObject({ resources: { limits: { cpu: 1 } } });
  expect(release.one('StatefulSet', 'db-holdfast').spec).toMatchObject({
    template: {
      spec: {
        affinity: {
          nodeAffinity,
          podAntiAffinity: {
            preferredDuringSchedulingIgnoredDuringExecution: [away],
            requiredDuringSchedulingIgnoredDuringExecution: [{ topologyKey: 'kubernetes.io/hostname' }],
          },
        },
      },
    },
    volumeClaimTemplates: [{ metadata: { annotations: { tier: 'gold' } } }],
  });
});

test('members need different machines, unless a value for trials says otherwise', () => {
  const rulesOf = (values: object): string[] => {
    const { affinity } = new Release(values).members[0]!.spec as { affinity?: { podAntiAffinity: object } };
    return Object.keys(affinity!.podAntiAffinity);
  };
  expect(rulesOf({})).toEqual(['requiredDuringSchedulingIgnoredDuringExecution']);
  expect(rulesOf({ spread: { nodes: 'preferred' } })).toEqual(['preferredDuringSchedulingIgnoredDuringExecution']);
});

test('only members reach the peer port, and clients reach the port for memcached through the Service', () => {
  const service = { type: 'LoadBalancer', memcachedPort: 11_311, loadBalancerSourceRanges: ['10.0.0.0/8'] };
  const release = new Release({ networkPolicy: { enabled: true }, service });
  type Rule = { from: { podSelector: { matchLabels?: Record<string, string> } }[]; ports: { port: string }[] };
  const { ingress } = release.one('NetworkPolicy', 'db-holdfast').spec as unknown as { ingress: Rule[] };
  const reaching = (name: string): string[] =>
    ingress
      .filter(({ ports }) => ports.some(({ port }) => port === name))
      .flatMap(({ from: [source] }) => {
        const { matchLabels } = source!.podSelector;
        return matchLabels === undefined ? 'all' : release.selected(matchLabels);
      });
  const members = release.members.map(({ metadata }) => metadata.name);
  expect(reaching('peer')).toEqual(members);
  expect(reaching('http')).toEqual([...members, 'a job', 'a job', 'db-holdfast-test']);
  expect(reaching('memcached')).toEqual(['all']);
  const pod = release.members[0]!;
  const containerPort = release.configOf(pod)['memcached-port'];
  expect(pod.spec.containers[0].ports).toContainEqual({ name: 'memcached', containerPort });
  expect(release.one('Service', 'db-holdfast').spec).toMatchObject({
    loadBalancerSourceRanges: ['10.0.0.0/8'],
    ports: [{ name: 'redis' }, { port: 11_311, targetPort: 'memcached' }],
  });
});

test("each shard's backup is verified under the name that its members give it", () => {
  const release = new Release({ ...EVERYTHING, shards: 2 });
  const config = release.configOf(release.members.at(-1)!);
  const { args, volumeMounts } = release.one('CronJob', 'db-holdfast-s2-verify').spec.jobTemplate.spec.template.spec
    .containers[0];
  expect(args).toEqual([
    ...['snapshot', 'verify', '--store', config['object-store'], '--cluster-name', config['cluster-name']],
    ...[
      '--memory',
      '1024gb',
      '--tier-dir',
      '/tier',
      '--tier-disk-reserve',
      '20%',
      '--shard',
      config.shard,
      '--key-file',
      config['object-store-key-file'],
    ],
  ]);
  expect(volumeMounts!.map(({ mountPath }) => mountPath)).toEqual(['/tmp', '/etc/holdfast-keys', '/tier', '/extra']);
  expect(new Release().all('CronJob')).toEqual([]);
});

test.for([
  [{}, 23 * 3600],
  [{ deadlineSeconds: 2_000_000 }, 2_000_000],
  // `helm upgrade --reuse-values` from an older chart has no such value.
  [{ deadlineSeconds: null }, 23 * 3600],
] as const)('with %j, a verification ends after %i seconds, even if its pod never starts', ([verify, seconds]) => {
  const { spec } = new Release({ backup: { url: 's3://bucket', verify } }).one('CronJob', 'db-holdfast-verify');
  expect(spec.jobTemplate.spec).toMatchObject({ activeDeadlineSeconds: seconds });
});

test('a verification without any time is refused', () => {
  expect(() => new Release({ backup: { verify: { deadlineSeconds: 0 } } })).toThrow(/deadlineSeconds/);
});

test('values that hardly do what was meant get a warning', () => {
  // `helm template` prints no notes, so a copy of the chart has them in a manifest.
  const chart = tempDir();
  fs.cpSync(CHART, chart, { recursive: true });
  const notes = fs.readFileSync(path.join(chart, 'templates/NOTES.txt'), 'utf8');
  fs.writeFileSync(path.join(chart, 'templates/_notes.tpl'), `{{ define "notes" }}${notes}{{ end }}`);
  fs.writeFileSync(
    path.join(chart, 'templates/notes.yaml'),
    'kind: Notes\nmetadata: { name: notes }\ndata: { text: {{ include "notes" . | toJson }} }',
  );
  const warnings = (values: object, ...more: string[]): unknown =>
    new Release(values, chart, ...more).one('Notes', 'notes').data['text']!.match(/^WARNING: .*/gm);
  const config = { maxmemory: '1gb', hz: 20 };
  expect(warnings({ replicas: 2, witness: { enabled: true }, config })).toBeNull();
  expect(warnings({ replicas: 2, config }, '--is-upgrade')).toEqual([
    expect.stringContaining('two replicas without a witness'),
  ]);
  const tiered = (tier: object, resources = {}): unknown =>
    warnings({ backup: { url: 's3://bucket' }, tier: { enabled: true, ...tier }, resources });
  const [noReserve, noRequest] = [/Set tier.diskReserve/, /Set tier.ephemeralStorage/].map((text): unknown =>
    expect.stringMatching(text),
  );
  expect(tiered({})).toEqual([noReserve, noRequest]);
  expect(tiered({ diskReserve: '20gb' })).toEqual([noRequest]);
  expect(tiered({ ephemeralStorage: '50Gi' })).toEqual([noReserve]);
  expect(tiered({ diskReserve: '20%' }, { requests: { 'ephemeral-storage': '60Gi' } })).toBeNull();
  expect(tiered({ storageClass: 'ssd' })).toBeNull();
});
