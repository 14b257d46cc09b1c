// Measures how adding a member affects the leader's clients. Three nodes hold many keys and have compacted their logs
// up to a published snapshot. The leader gets a fixed share of its saturation load, measured in windows: alone, from
// HOLDFAST ADDNODE until the new member votes, with the new member, and next to a process that only uses as much CPU
// and memory as the joining did. Each new member finds a fresh snapshot.
import { stringOf, loadStrings } from './lib/datasets.mjs';
import { nowMs, saturationOf } from './lib/load.mjs';
import { ONLY_ASKED_FOR, pause, until, Workplace } from './lib/lone.mjs';
import { PacedLoad } from './lib/paced.mjs';
import { cpuSeconds, kill, residentBytes } from './lib/processes.mjs';
import { fixed, printTable, record } from './lib/results.mjs';
import { burn, windowOf, Windows, windowTable } from './lib/windows.mjs';

const MEMBERS = ['n1', 'n2', 'n3'];
const CLIENTS = 50;
const WARM_UP_MS = 3000;
/** Length of the windows without a membership change. */
const WINDOW_SECONDS = 30;
/** Interval at which the bench polls the new member's progress. Each poll is work for a node. */
const POLL_MS = 250;
/** Length of the burner's CPU slices, similar to those of a joining member. */
const BURN_MS = 0.5;
const JOIN_MS_MAX = 600_000;
/** Phases of a new member until it votes, in order. */
const PHASES = { start: 'joining: it starts', load: 'joining: it loads', follow: 'joining: it catches up' };
const ORDER = ['alone', 'beside a burner', 'a member joins', ...Object.values(PHASES), 'with the new member'];

/** Disk space for the logs of three nodes, the snapshot, the archive and the new member. */
const bytesNeeded = (keys) => keys * 4000 + 8e9;
const commandFor = (keys) => (random) => stringOf(random.below(keys));

export async function benchJoin(options) {
  const place = new Workplace(options, bytesNeeded(options.keys), { attributeStalls: true });
  try {
    const directives = [...ONLY_ASKED_FOR, '--log-keep-bytes', '0'];
    const nodes = place.cluster(MEMBERS, directives);
    const leader = await startWithSnapshot(nodes, options.keys);
    const measured = await measure(place, { leader, directives, archiving: nodes[0], ...options });
    report(options, measured);
  } finally {
    await place.close();
  }
}

/** Starts and loads the nodes, publishes a snapshot, and waits until all logs are compacted. Resolves to the leader. */
async function startWithSnapshot(nodes, keys) {
  await Promise.all(nodes.map((node, i) => node.start({ snapshotter: i === 0 })));
  const leader = await until('a leader', 10_000, () => leaderOf(nodes));
  process.stderr.write(`loading ${keys} keys\n`);
  await loadStrings(leader, keys);
  await snapshotOf(nodes[0]);
  await until('the cut of the logs', 60_000, () =>
    nodes.every((node) => node.logged('the log was compacted up to a published snapshot') !== undefined),
  );
  return leader;
}

async function snapshotOf(node) {
  await node.untilFollowed();
  await node.takeSnapshot();
}

async function leaderOf(nodes) {
  for (const node of nodes) if ((await node.control.info('raft')).get('raft_state') === 'leader') return node;
  return undefined;
}

/** Measures all windows. The snapshotter is stopped under load, since bench/snapshot.mjs measures its cost. */
async function measure(place, { leader, directives, archiving, keys, repeats, share, from }) {
  const { snapshotterPid } = archiving;
  const windows = new Windows();
  const joins = [];
  kill(snapshotterPid, 'SIGSTOP');
  const saturation = await saturationOf({ port: leader.port, clients: CLIENTS, first: commandFor(keys) });
  process.stderr.write(`saturated at ${Math.round(saturation)} SETs a second; the load is ${share} of it\n`);
  for (let i = 0; i < repeats; i++) {
    if (i > 0) {
      kill(snapshotterPid, 'SIGCONT');
      await snapshotOf(archiving);
      kill(snapshotterPid, 'SIGSTOP');
    }
    const load = await PacedLoad.start({
      port: leader.port,
      clients: CLIENTS,
      perSecond: Math.round(saturation * share),
      command: commandFor(keys),
    });
    try {
      await pause(WARM_UP_MS);
      const joiner = place.joiner(`n${MEMBERS.length + 1 + i}`, {
        directives,
        objects: from === 'peer' ? undefined : leader.objects,
      });
      joins.push(await round({ leader, joiner, load, windows, from }));
    } finally {
      await load.stop();
    }
    process.stderr.write(`joined ${i + 1} of ${repeats}\n`);
  }
  return { saturation, joins, rows: windows.rows('leader of three', ORDER) };
}

async function round({ leader, joiner, load, windows, from }) {
  const still = () => pause(WINDOW_SECONDS * 1000);
  const termBefore = await termOf(leader);
  windows.add('alone', await windowOf(leader, load, still), 0);
  const { cpu, ...times } = await join({ leader, joiner, load, windows });
  const cpuBefore = cpuSeconds(joiner.pid);
  const joined = await windowOf(leader, load, still);
  const bytes = residentBytes(joiner.pid);
  windows.add('with the new member', joined, (cpuSeconds(joiner.pid) - cpuBefore) / joined.window.seconds);
  await leader.control.call('HOLDFAST', 'REMOVENODE', joiner.id);
  await joiner.ended();
  const burning = await windowOf(leader, load, () =>
    burn(cpu / times.voteSeconds, times.voteSeconds, { sliceMs: BURN_MS, bytes }),
  );
  windows.add('beside a burner', burning, burning.result / burning.window.seconds);
  if ((await termOf(leader)) !== termBefore)
    throw new Error('the leader changed under load, so the figures mean nothing; run again');
  if (joiner.logged('the snapshot is installed') === undefined)
    throw new Error('the new member did not start from the snapshot');
  if (from === 'peer' && joiner.logged('a snapshot was fetched from a peer and verified') === undefined)
    throw new Error('the new member did not have the snapshot from a peer');
  return { ...times, cpuSeconds: cpu, bytes, loadSeconds: joiner.logged('the snapshot is loaded').seconds };
}

/** Returns the node's term. Throws if the node is no longer the leader. */
async function termOf(node) {
  const info = await node.control.info('raft');
  if (info.get('raft_state') !== 'leader')
    throw new Error('the leader changed under load, so the figures mean nothing; run again');
  return info.get('raft_term');
}

/** Adds a member as an operator would, and waits until it votes. */
async function join({ leader, joiner, load, windows }) {
  const startMs = nowMs();
  const secondsNow = () => (nowMs() - startMs) / 1000;
  let cpu = 0;
  let ready;
  const phase = async (name, run) => {
    const cpuBefore = cpu;
    const measured = await windowOf(leader, load, run);
    cpu = cpuSeconds(joiner.pid);
    for (const kind of ['a member joins', name])
      windows.add(kind, measured, (cpu - cpuBefore) / measured.window.seconds);
  };
  /** Waits until the new member logs the text or is ready. Fails at once if it exits before. */
  const saying = (text) =>
    Promise.race([
      ready,
      until(`the new member to say '${text}'`, JOIN_MS_MAX, () => joiner.logged(text) !== undefined),
    ]);
  await phase(PHASES.start, async () => {
    await leader.control.call('HOLDFAST', 'ADDNODE', joiner.id, joiner.address);
    await joiner.initJoining(leader.port);
    ready = joiner.start({ snapshotter: false, askEveryMs: POLL_MS }).then(secondsNow);
    await saying('loading a snapshot');
  });
  await phase(PHASES.load, () => saying('the snapshot is installed'));
  await phase(PHASES.follow, () => voting(leader));
  return { readySeconds: await ready, voteSeconds: secondsNow(), cpu };
}

async function voting(leader) {
  await until('the new member to vote', JOIN_MS_MAX, async () => {
    await pause(POLL_MS);
    const info = await leader.control.info('raft');
    return info.get('raft_voters') === String(MEMBERS.length + 1) && info.get('raft_members_changing') === '0';
  });
}

function report(options, { saturation, joins, rows }) {
  const { keys, repeats, share, from } = options;
  console.log(
    `${keys} keys of 20 B with 100 B on three nodes; ${Math.round(share * saturation)} SETs a second to the leader from ${CLIENTS} clients, ${share} of the ${Math.round(saturation)} that saturate them; waits from when each was due, ms; ${repeats} members added one after another, each starting from a snapshot ${from === 'peer' ? 'that it has from a peer' : 'in the object store'}\n`,
  );
  printTable(...windowTable(rows));
  printTable(
    ['member added', '', 'ready after s', 'votes after s', 'snapshot loaded in s', 'CPU s', 'MiB'],
    joins.map((one, i) => [
      i + 1,
      '',
      fixed(one.readySeconds, 1),
      fixed(one.voteSeconds, 1),
      fixed(one.loadSeconds, 1),
      fixed(one.cpuSeconds, 1),
      Math.round(one.bytes / 2 ** 20),
    ]),
  );
  const at = (window) => rows.find((row) => row.window === window);
  const joining = at('a member joins');
  const ratios = {
    p99OfAlone: joining.p99 / at('alone').p99,
    p99OfBurner: joining.p99 / at('beside a burner').p99,
    p999OfAlone: joining.p999 / at('alone').p999,
  };
  console.log(
    `while a member joins, the leader's p99 is ${fixed(ratios.p99OfAlone)}× that alone, ${fixed(ratios.p99OfBurner)}× that beside the burner; p99.9 ${fixed(ratios.p999OfAlone)}× that alone\n`,
  );
  record(options, 'join', { keys, repeats, from, clients: CLIENTS, saturation, share, ratios, joins, rows });
}
