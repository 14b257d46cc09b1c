// Gathers the alerts of the whole cluster. Each member derives those that it knows of (alert-rules.ts), and answers a
// question for them with a JSON list. A witness is not asked.
//
// What must hold:
// - The list comes within GATHER_MS_MAX, even if this node's own consensus thread hangs.
// - A member that does not answer is an alert itself.
// - An alert that several members report appears once, in the leader's words: every node gives the same list.
import { type Alert, isAlert, sortedAlerts } from '../../base/alert.ts';
import { parsedJson } from '../../base/checks.ts';
import { clusterSecretsOf } from '../../base/cluster-secrets.ts';
import type { AlertsApi } from '../../commands/api.ts';
import type { ServerHost } from '../host.ts';
import type { Outcome } from '../peer-questions.ts';
import { NOTHING, type Topic } from '../peer-topics.ts';
import { unusableTokenKeys } from '../sessions/token-logins.ts';
import { ALERT_SECTIONS, healthAlerts, infoAlerts } from './alert-rules.ts';
import { DirectiveAlerts } from './directive-alerts.ts';
import { infoSource } from './info-source.ts';
import { infoFields } from './info.ts';
import { snapshotterAlerts } from './snapshotter-alerts.ts';
import { zoneAlerts } from './zone-alert.ts';

const TOPIC: Topic<null, readonly Alert[]> = {
  name: 'alerts',
  question: NOTHING,
  answer: { encode: (alerts) => JSON.stringify(alerts), decode: alertsFrom },
};
/** Longest wait for the members. A diagnosis must come promptly beside a hung one, and `status` waits only 3 s. */
const MEMBERS_MS_MAX = 1000;
export const GATHER_MS_MAX = MEMBERS_MS_MAX + 200;
/** Syncs are slow from this time on, once that has lasted: a single slow sync is usual on a shared disk. */
const SLOW_SYNC_MS = 100;
const SLOW_SYNCS_LAST_MS = 30_000;
const DISCONNECTED = 'disconnected';

export class Alerts implements AlertsApi {
  readonly #server: ServerHost;
  readonly #directives: DirectiveAlerts;
  /** Time since which this node's syncs have been slow. */
  #slowSinceMs = Infinity;

  constructor(server: ServerHost) {
    this.#server = server;
    this.#directives = new DirectiveAlerts(server);
    server.questions.answerWith(TOPIC, () => this.#known());
  }

  cron(nowMs: number): void {
    const isSlow = (this.#server.group.self?.health?.syncMs ?? 0) >= SLOW_SYNC_MS;
    this.#slowSinceMs = isSlow ? Math.min(this.#slowSinceMs, nowMs) : Infinity;
  }

  gather(done: (alerts: readonly Alert[]) => void): void {
    const { group, options, questions, services } = this.#server;
    const more: Alert[] = [];
    const features = services.filter((service) => service.gatherAlerts !== undefined);
    let outcome: Outcome<readonly Alert[]> | undefined;
    let hasStatus = false;
    let awaited = 2 + features.length;
    let state: 'waiting' | 'late' | 'done' = 'waiting';
    // The wait for the members ends by itself, and later than the timer only if this node has stalled.
    const review = (): void => {
      if (outcome === undefined || state === 'done' || (awaited > 0 && state === 'waiting')) return;
      state = 'done';
      timer.cancel();
      done(sortedAlerts([...(hasStatus ? this.#merged(outcome) : this.#withoutConsensus()), ...more]));
      this.#server.flush();
    };
    const timer = options.clock.after(GATHER_MS_MAX, () => {
      state = 'late';
      review();
    });
    const arrived = (): void => {
      awaited--;
      review();
    };
    this.#directives.gather(MEMBERS_MS_MAX, (alerts) => {
      for (const alert of alerts) more.push(alert);
      arrived();
    });
    group.renew(() => {
      hasStatus = true;
      arrived();
    });
    const answered = (result: Outcome<readonly Alert[]>): void => {
      outcome = result;
      review();
    };
    questions.ask(TOPIC, null, answered, { waitMs: MEMBERS_MS_MAX });
    for (const feature of features)
      feature.gatherAlerts?.((alerts) => {
        for (const alert of alerts) more.push(alert);
        arrived();
      });
  }

  /** Returns the alerts that this node knows of without asking: its own, and what it sees of the others. */
  #known(): Alert[] {
    const { group } = this.#server;
    const { nodeName } = group.status();
    return [
      ...this.#own(),
      ...group.health.flatMap(healthAlerts),
      ...zoneAlerts(group.states),
      ...snapshotterAlerts(this.#server.snapshots),
      ...group.states
        .filter(({ connected }) => !connected)
        .map(({ name }): Alert => ({
          name: DISCONNECTED,
          severity: 'warning',
          member: name,
          text: `${nodeName} has no connection to ${name}`,
          advice: 'Check the network between them',
        })),
    ];
  }

  #own(): Alert[] {
    const server = this.#server;
    const info = infoFields(infoSource(server), ALERT_SECTIONS);
    const waitsForStore = server.engine.snapshotInstall.waitsForStore && server.group.waitingReason === undefined;
    const alerts = infoAlerts(info, server.availability.whyUnavailable, waitsForStore);
    const { name = '', health } = server.group.self ?? {};
    // Sickness compares disks, so it misses a single node's, and those that are all slow alike.
    if (health?.trouble === 'none' && server.monotonicMs() - this.#slowSinceMs >= SLOW_SYNCS_LAST_MS)
      alerts.push({
        name: 'slow-syncs',
        severity: 'warning',
        member: name,
        text: `The syncs of ${name} take ${health.syncMs} ms`,
        advice: 'Find out what keeps its disk busy, or use a faster one',
      });
    const secrets = clusterSecretsOf(server.options.config.values);
    if (secrets.includes('') && server.accounts.knowsUsers && !server.accounts.isOpen)
      alerts.push(openPeerPort(name, secrets[0] !== ''));
    const keysProblem = server.options.tokens?.problem;
    if (keysProblem !== undefined) alerts.push(unusableTokenKeys(name, keysProblem));
    return [...alerts, ...server.services.flatMap((service) => service.ownAlerts?.() ?? [])];
  }

  #merged({ answers }: Outcome<readonly Alert[]>): Alert[] {
    const { engine, group, options } = this.#server;
    const lists = [...answers, [options.nodeId, this.#known()] as const].sort(
      ([a], [b]) => Number(b === engine.leader) - Number(a === engine.leader) || a - b,
    );
    const merged = new Map<string, Alert>();
    for (const alert of lists.flatMap(([, list]) => list)) {
      const key = `${alert.name} ${alert.member}`;
      if (!merged.has(key)) merged.set(key, alert);
    }
    for (const { id, name, connected, hasData, absence, health } of group.states) {
      if (id === options.nodeId || answers.has(id) || (connected && !hasData)) continue;
      merged.delete(`${DISCONNECTED} ${name}`);
      if (!connected) merged.set(name, down(name, absence));
      else if (health?.trouble !== 'stuck-engine') merged.set(name, silent(name));
    }
    return [...merged.values()];
  }

  /** Questions and the members' states pass through the consensus thread, so nothing is known of the others. */
  #withoutConsensus(): Alert[] {
    const { engine, group } = this.#server;
    return [(engine.hasBacklog ? applyWaits : stuckConsensus)(group.status().nodeName), ...this.#own()];
  }
}

const openPeerPort = (member: string, hasSecret: boolean): Alert => ({
  name: 'open-peer-port',
  severity: 'warning',
  member,
  text: `Clients need a password, but anybody on the machine of ${member} can read the data through its peer port`,
  advice: hasSecret
    ? 'Once every node has the cluster-secret, remove cluster-secret-previous, and restart the nodes one at a time'
    : 'Give all nodes the same cluster-secret and cluster-secret-previous none, and restart them one at a time',
});

const stuckConsensus = (member: string): Alert => ({
  name: 'stuck-consensus',
  severity: 'critical',
  member,
  text: `The thread that runs Raft on ${member} does not answer, most likely because a sync hangs`,
  advice: 'Check its disk, and ask another member about the others',
});

const applyWaits = (member: string): Alert => ({
  name: 'apply-waits',
  severity: 'warning',
  member,
  text: `${member} has entries to apply before it can ask the other members`,
  advice: 'If that lasts, check its CPU and the disk of its tier. Ask another member about the others',
});

const down = (member: string, absence: string | undefined): Alert => ({
  name: 'member-down',
  severity: 'warning',
  member,
  text: `${member} does not answer${absence === undefined ? '' : ` (${absence})`}`,
  advice: 'Start it; if it runs, check its log, its disk and the network',
});

const silent = (member: string): Alert => ({
  name: 'member-silent',
  severity: 'warning',
  member,
  text: `${member} is connected, but does not answer within a second`,
  advice: 'Check its disks and its CPU, and look for a slow command',
});

/** Leaves out the items that this release can't read. */
function alertsFrom(answer: string): Alert[] | undefined {
  const list = parsedJson(answer);
  return Array.isArray(list) ? list.filter(isAlert) : undefined;
}
