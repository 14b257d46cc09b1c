// Runs a witness (`member-data no`): consensus on the main thread, without engine, data or snapshotter.
import { randomBytes } from 'node:crypto';
import { DataFiles } from '../../log/disk/data-files.ts';
import { LogKeys } from '../../log/disk/log-keys.ts';
import { WitnessEngine } from '../../log/consensus/witness-engine.ts';
import { PinoLogger } from '../../platform/logger.ts';
import { NodeClock } from '../../platform/node-clock.ts';
import { notifyServiceManager } from '../../platform/service-manager.ts';
import type { LoadedConfig } from '../../server/config/config-file.ts';
import type { ConfigValues } from '../../server/config/directives.ts';
import { tellPasswordAsWitness } from '../../server/config/members-password.ts';
import { answerAsWitness } from '../../server/info/directive-alerts.ts';
import { PeerQuestions } from '../../server/peer-questions.ts';
import { LastLogins } from '../../server/sessions/last-logins.ts';
import { createClientListener } from '../../server/sockets/client-listener.ts';
import { HttpPort, METRICS_TYPE, type HttpPage } from '../../server/sockets/http-port.ts';
import { guardsDefaultIn } from '../cluster-layout.ts';
import { CatchUp } from '../catch-up.ts';
import { logIgnored, nodeConfigFiles } from '../config-files.ts';
import { type Launch, openMember, setUpConsensus } from '../consensus-setup.ts';
import { consensusSettingsOf, loggerOptionsOf } from '../consensus-start.ts';
import { die } from '../die.ts';
import { listenerOptionsOf, tlsWayOf } from '../listening.ts';
import type { NodeTls } from '../node-tls.ts';
import { notifyReady } from '../parent.ts';
import { probePages, STOPPING, type Probes } from '../probes.ts';
import { logWaiting } from '../waiting-log.ts';
import { InfoPort } from './info-port.ts';
import { infoText, metricsText, refusalText, waitingReasonOf, whyNoVoter, type WitnessState } from './report.ts';

/** Age at which the state for INFO and metrics is renewed. */
const STATUS_MS = 100;

/** Ends the process when the member stops. */
export async function serveWitness(loaded: LoadedConfig, tls: NodeTls | undefined, launch: Launch): Promise<void> {
  const { values } = loaded;
  const logger = new PinoLogger({ ...loggerOptionsOf(values), thread: 'consensus' });
  logIgnored(loaded, logger);
  const clock = new NodeClock();
  const settings = consensusSettingsOf(values, 'none', launch);
  const { engine, questions } = engineOf(clock, logger, values);
  const { consensus, facts } = await setUpConsensus(settings, openMember(settings, logger), {
    logger,
    tls: tls?.forPeers(),
    link: engine,
    // No thread serves reads here, so the lease has no reader.
    cell: { publish: () => undefined },
  });
  const logins = new LastLogins({
    place: {
      files: nodeConfigFiles,
      dir: values.dir,
      cipher: new DataFiles(LogKeys.of(values['object-store-key-file'], values['disk-encryption'])),
      clusterId: facts.clusterId,
      log: logger,
      monotonicMs: () => clock.monotonicMs(),
    },
    guardsDefault: guardsDefaultIn(values),
    clock,
    questions,
    hasOthers: true,
    isOutdated: () => true,
  });
  process.on('uncaughtException', (thrown) => die(logger, thrown.message, thrown));
  let isStopping = false;
  // No shutdown-delay here: no load balancer sends clients to this member.
  for (const why of ['SIGINT', 'SIGTERM'] as const) {
    process.on(why, () => {
      logger.info({ why }, 'stopping');
      isStopping = true;
      engine.stop();
      clock.after(values['shutdown-timeout'] * 1000, () => process.exit(0));
    });
  }
  consensus.start();
  tls?.watch(logger);

  let status = await new Promise<WitnessState['status']>((resolve) => engine.status(resolve));
  const renew = (): void =>
    engine.status((now) => {
      status = now;
      clock.after(STATUS_MS, renew);
    });
  renew();
  const run = { id: randomBytes(20).toString('hex'), startedMs: clock.monotonicMs() };
  const state = (): WitnessState => ({
    name: values['node-id'],
    clusterId: facts.clusterId,
    runId: run.id,
    uptimeMs: clock.monotonicMs() - run.startedMs,
    tls: tls?.facts,
    engine,
    status,
  });

  const port = new InfoPort({
    values,
    logins,
    logger,
    info: (sections) => infoText(state(), sections),
    refusal: () => refusalText(state()),
  });
  const listener = createClientListener(listenerOptionsOf(values), port, tlsWayOf(values, tls));
  await listener.listen();
  logWaiting(clock, logger, () => waitingReasonOf(state()));
  if (values['http-port'] !== 0)
    await openHttpPort(
      values,
      state,
      probesOf(engine, clock, state, () => isStopping, values['election-timeout-ms']),
    );
  logger.info(
    { port: listener.port ?? 'none', cluster: facts.clusterId, lastIndex: facts.lastIndex, pid: process.pid },
    'this member is a witness: it votes, and answers only INFO',
  );
  notifyServiceManager(logger);
  notifyReady();
}

function engineOf(
  clock: NodeClock,
  logger: PinoLogger,
  values: Readonly<ConfigValues>,
): { engine: WitnessEngine; questions: PeerQuestions } {
  const boot = randomBytes(4).readUInt32LE();
  // A witness writes each reply at once, so it has none to flush.
  const questions: PeerQuestions = new PeerQuestions({
    clock,
    log: logger,
    boot: () => boot,
    send: (to, bytes) => engine.toEngine(to, bytes),
    flush: () => undefined,
  });
  answerAsWitness(questions, values);
  tellPasswordAsWitness(questions, values.requirepass);
  const engine = new WitnessEngine({
    clock,
    logger,
    onStopped: () => process.exit(0),
    fromEngine: (from, payload) => void questions.receive(from, payload),
    peersMet: (others) => questions.peersMet(others),
  });
  return { engine, questions };
}

function probesOf(
  engine: WitnessEngine,
  clock: NodeClock,
  state: () => WitnessState,
  isStopping: () => boolean,
  electionMs: number,
): Probes {
  const catchUp = new CatchUp({
    clock,
    electionMs,
    ask: () => (engine.state.leader === 0 ? undefined : engine.readIndex()),
    reached: () => state().status.syncedIndex,
  });
  return {
    // Load balancers ask here whether to send clients.
    whyNotReady: () => 'this member has the log only, and serves no clients',
    leads: () => false,
    whyNotVoting: () => (isStopping() ? STOPPING : (whyNoVoter(state()) ?? catchUp.whyBehind)),
  };
}

async function openHttpPort(values: Readonly<ConfigValues>, state: () => WitnessState, probes: Probes): Promise<void> {
  const pages = new Map<string, () => HttpPage>([
    ['/metrics', () => ({ status: 200, type: METRICS_TYPE, body: metricsText(state()) })],
    ...probePages(probes),
  ]);
  await new HttpPort({ bind: values['http-bind'], port: values['http-port'], pages }).listen();
}
