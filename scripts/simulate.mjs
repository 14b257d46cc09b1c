// Runs the deterministic simulation (test/simulation).
//
//   npm run simulate -- [--seed N [--count N]] [--seconds N] [--operations N --faults N] [--nodes 3|5]
//                       [--shards] [--standby] [--founding] [--documents] [--tier] [--odd-member | --sick] [--order]
//                       [--pops] [--pauses] [--cut-overs] [--priorities] [--clocks MODE] [--options JSON] [--trace]
//                       [--commit-check]
//   npm run simulate -- --kept
//   npm run simulate -- --bugs [TEXT]
//
// It runs one seed (or --count seeds from it on), or fresh seeds for --seconds (60). With --operations and --faults,
// each seed runs until clients have sent that many commands and that many faults were injected. A failing seed is
// shrunk for a minute and saved in test/simulation/regressions.json, which the unit tests and --kept run.
//
// --shards runs two or three shards whose slots move, in place of one cluster.
// --standby runs a primary and its standby, with switchovers; with --shards, two shards in each region.
// --founding runs nodes that start by `holdfast start`, and lose their volumes.
// --documents runs documents and searches: on one cluster, or with --shards or --standby.
// --tier gives most nodes a tier with a faulty disk, in any of these layouts.
// --odd-member makes one member of a single cluster apply a write differently.
// --sick makes one node of a single cluster sick, and checks the service meanwhile.
// --priorities gives the members of a single cluster priorities, and checks each return of the leadership.
// --clocks gives the members of a single cluster different timeouts, and suspends them. `default`: with the default
//   reads, and clocks stop. `lease`: clocks run. `stopped-lease`: clocks stop, and the seeds must find a stale read.
// --order adds long pipelines on followers, and checks of the rules of order, to every run of a single cluster.
// --pops adds workers of job queues, some of which `reliable-pops` covers, to a single cluster.
// --pauses adds an operator who pauses the writes of all members: to a single cluster, or with --shards or --standby.
// --cut-overs adds that operator and the cut-overs of exports to a single cluster.
// --bugs injects each seeded bug (with TEXT in its name) in turn, and allows a minute of fresh seeds to find it.
// --trace prints every event of one seed. --commit-check refuses to run with uncommitted changes, so that anybody can
// reproduce a failing seed.
import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { parseArgs } from 'node:util';
import { loadSimulation } from './simulation.mjs';

const SHRINK_SECONDS = 60;
const PROGRESS_MS = 60_000;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seed: { type: 'string' },
    count: { type: 'string' },
    seconds: { type: 'string', default: '60' },
    operations: { type: 'string' },
    faults: { type: 'string' },
    nodes: { type: 'string' },
    options: { type: 'string', default: '{}' },
    shards: { type: 'boolean', default: false },
    standby: { type: 'boolean', default: false },
    founding: { type: 'boolean', default: false },
    documents: { type: 'boolean', default: false },
    tier: { type: 'boolean', default: false },
    'odd-member': { type: 'boolean', default: false },
    sick: { type: 'boolean', default: false },
    priorities: { type: 'boolean', default: false },
    clocks: { type: 'string' },
    order: { type: 'boolean', default: false },
    pops: { type: 'boolean', default: false },
    pauses: { type: 'boolean', default: false },
    'cut-overs': { type: 'boolean', default: false },
    kept: { type: 'boolean', default: false },
    bugs: { type: 'boolean', default: false },
    'one-bug': { type: 'string' },
    tail: { type: 'string', default: '120' },
    trace: { type: 'boolean', default: false },
    'commit-check': { type: 'boolean', default: false },
  },
});

function git(...args) {
  try {
    return execFileSync('git', args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] }).trim();
  } catch {
    return '';
  }
}

const changed = git('status', '--porcelain') !== '';
const commit = `${git('rev-parse', '--short', 'HEAD') || 'none'}${changed ? ' with changes' : ''}`;
if (values['commit-check'] && changed) {
  console.error('the work tree differs from its commit: a failing seed could not be run again by others');
  process.exit(2);
}
const whole = (name, text) => {
  const number = Number(text);
  if (Number.isSafeInteger(number) && number >= 0) return number;
  console.error(`--${name} ${text}: expected a whole number`);
  process.exit(2);
};
const options = JSON.parse(values.options);
if (values.shards) options.shards = true;
if (values.standby) options.standby = true;
if (values.founding) options.founding = true;
if (values.documents) options.documents = true;
if (values.tier) options.tier = true;
if (values['odd-member']) options.oddMember = true;
if (values.sick) options.sick = true;
if (values.priorities) options.priorities ??= true;
if (values.clocks !== undefined) options.clocks = values.clocks;
if (values.order) options.order = true;
if (values['cut-overs']) options.cutOvers = true;
if (values.pauses || options.cutOvers) options.pauses ??= true;
if (options.pauses && ['founding', 'documents', 'oddMember', 'sick'].some((name) => options[name])) {
  console.error('--pauses and --cut-overs go with none of --founding, --documents, --odd-member and --sick');
  process.exit(2);
}
if (options.cutOvers && (options.shards || options.standby)) {
  console.error('--cut-overs goes with neither --shards nor --standby');
  process.exit(2);
}
if (values.pops) options.pops ??= true;
if (options.pops && ['shards', 'standby', 'founding', 'documents', 'oddMember', 'sick'].some((name) => options[name])) {
  console.error('--pops goes only with --tier and --order');
  process.exit(2);
}
if (
  options.order &&
  (options.shards || options.standby || options.founding || options.documents || options.oddMember)
) {
  console.error('--order goes only with --tier and --sick');
  process.exit(2);
}
if ((options.documents || options.tier) && options.founding) {
  console.error('--documents and --tier cannot be used with --founding, whose nodes have no engine');
  process.exit(2);
}
if (
  (options.oddMember || options.sick) &&
  (options.shards || options.standby || options.founding || options.documents)
) {
  console.error('--odd-member and --sick go only with --tier');
  process.exit(2);
}
if (options.founding ? options.shards || options.standby : options.shards && options.standby && options.documents) {
  console.error('--founding goes with neither --shards nor --standby, and --documents with only one of them');
  process.exit(2);
}
if (options.clocks && ['shards', 'standby', 'founding', 'documents', 'sick'].some((name) => options[name])) {
  console.error('--clocks goes with none of --shards, --standby, --founding, --documents and --sick');
  process.exit(2);
}
if (values.nodes !== undefined) {
  options.nodes = whole('nodes', values.nodes);
  if (options.nodes !== 3 && options.nodes !== 5) {
    console.error('--nodes is 3 or 5');
    process.exit(2);
  }
}
if (values.operations !== undefined || values.faults !== undefined) {
  options.until = {
    operations: whole('operations', values.operations ?? '0'),
    faults: whole('faults', values.faults ?? '0'),
  };
}

process.setSourceMapsEnabled(true);
const keptFile = new URL('../test/simulation/regressions.json', import.meta.url);
const kept = JSON.parse(fs.readFileSync(keptFile, 'utf8'));
const simulation = await loadSimulation();
if (options.clocks && !simulation.CLOCKS_MODES.includes(options.clocks)) {
  console.error(`--clocks is one of ${simulation.CLOCKS_MODES.join(', ')}`);
  process.exit(2);
}
const freshSeed = () => Math.floor(Math.random() * 2 ** 40);
const started = Date.now();
let failed = false;

function keep({ seed, ...rest }, note) {
  if (kept.some((one) => one.seed === seed)) return;
  kept.push({ seed, options: rest, note });
  fs.writeFileSync(keptFile, `[\n${kept.map((one) => `  ${JSON.stringify(one)}`).join(',\n')}\n]\n`);
}

function runSeeds() {
  const { runSeed, newTotals, addTo, describeTotals, describeFailure, shrink } = simulation;
  const totals = newTotals();
  let reportedMs = started;
  const run = (seed, given) => {
    const wanted = { seed, ...given };
    const result = runSeed({ ...wanted, ...(values.trace ? { onTrace: (line) => console.log(line) } : {}) });
    addTo(totals, result);
    if (Date.now() - reportedMs > PROGRESS_MS) {
      reportedMs = Date.now();
      console.log(
        `${((reportedMs - started) / 60_000).toFixed(0)} min: ${totals.seeds} seeds, ${(totals.simulatedMs / 3_600_000).toFixed(2)} simulated hours`,
      );
    }
    if (result.failure === undefined) return;
    failed = true;
    console.log(describeFailure(result, wanted, commit, whole('tail', values.tail)));
    if (values.kept || values.trace) return;
    const small = shrink(wanted, result, SHRINK_SECONDS);
    console.log(
      `\nmade smaller by ${small.runs} runs, and kept:\n${describeFailure(small.result, small.options, commit, 0)}`,
    );
    keep(small.options, small.result.failure.message);
  };
  if (values.kept) for (const { seed, options: own } of kept) run(seed, own);
  else if (values.seed !== undefined || values.count !== undefined) {
    const first = values.seed === undefined ? freshSeed() : whole('seed', values.seed);
    const count = whole('count', values.count ?? '1');
    if (count > 1) console.log(`commit ${commit}, ${count} seeds from ${first}`);
    for (let seed = first; seed < first + count; seed++) run(seed, options);
  } else {
    const first = freshSeed();
    const untilMs = started + whole('seconds', values.seconds) * 1000;
    console.log(`commit ${commit}, seeds from ${first}`);
    for (let seed = first; Date.now() < untilMs && !failed; seed++) run(seed, options);
  }
  if (options.clocks === 'stopped-lease' && !(simulation.STALE_RUNS in totals.counts)) {
    failed = true;
    console.log('no seed has found a stale read, though clocks stopped under the lease');
  }
  return describeTotals(totals);
}

/** Searches for one seeded bug. A bug that edits the source gets its own build of the simulation. */
async function huntBug(name) {
  const isIt = (bug) => bug.name === name;
  const { edits } = simulation.SEEDED_BUGS.find(isIt);
  const { hunt, SEEDED_BUGS } = edits === undefined ? simulation : await loadSimulation(edits);
  const { seed, runs, seconds, failure } = hunt(SEEDED_BUGS.find(isIt), freshSeed());
  console.log(
    `found in ${seconds.toFixed(1).padStart(4)} s: ${name}\n    seed ${seed}, run ${runs}: ${failure.message.slice(0, 160)}`,
  );
}

/** Gives each bug a process: Node never unloads a module, and the builds of all bugs do not fit into one heap. */
function huntBugs(text) {
  const bugs = simulation.SEEDED_BUGS.filter(({ name }) => name.includes(text));
  for (const { name } of bugs) {
    const { status } = spawnSync(process.execPath, [process.argv[1], '--one-bug', name], { stdio: 'inherit' });
    if (status !== 0) failed = true;
  }
  return `${bugs.length} bugs`;
}

if (values['one-bug'] !== undefined) {
  await huntBug(values['one-bug']);
  process.exit(0);
}
const summary = values.bugs ? huntBugs(positionals[0] ?? '') : runSeeds();
console.log(
  `${failed ? 'FAILED' : values.bugs ? 'all found' : 'all held'}: ${summary}; ${((Date.now() - started) / 1000).toFixed(1)} s`,
);
process.exit(failed ? 1 : 0);
