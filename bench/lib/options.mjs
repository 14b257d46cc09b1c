// Parses the command line of `npm run bench`.
import path from 'node:path';
import { root } from '../../scripts/prepare.mjs';
import { CHOOSABLE_PEERS, installedOf, PEER_NAMES, withBase } from './peers.mjs';

export const BENCHES = [
  'workloads',
  'modest',
  'postgres',
  'cold',
  'throughput',
  'latency',
  'leaderboard',
  'types',
  'cost',
  'writes',
  'encryption',
  'wire',
  'tls',
  'once',
  'publish',
  'memcached',
  'witness',
  'watching',
  'changes',
  'search',
  'text',
  'vectors',
  'memory',
  'del',
  'free',
  'long',
  'growth',
  'overload',
  'snapshot',
  'snapshot-time',
  'snapshot-waits',
  'resident',
  'tier',
  'restart',
  'replay',
  'handovers',
  'key',
  'join',
  'move',
  'copy',
  'sick',
  'soak',
];
/** Benches that `all` leaves out: they run only when named. */
const ALONE = ['soak'];
const DEFAULT_BENCHES = ['workloads', 'modest', 'throughput', 'latency', 'leaderboard'];

/** Sources from which a joining member can get its snapshot. */
const SOURCES = ['store', 'peer'];

/** Places of clients other than the leader: all on one follower, or on all nodes in turn. */
const PLACES = ['follower', 'spread'];

const NUMBERS = {
  /** Alternating rounds; figures are medians over them. */
  rounds: { fallback: 5, min: 1, whole: true },
  /** Factor on requests and sizes, for quick runs. */
  scale: { fallback: 1, min: 1e-4, whole: false },
  /** Members of the board; 5 M times scale unless given. */
  members: { fallback: undefined, min: 1000, whole: true },
  /** Keys for the benches snapshot, restart, join, witness and soak; 5 M times scale unless given. */
  keys: { fallback: undefined, min: 1000, whole: true },
  /** Number of snapshots under load, of restarts of each kind, or of members added. */
  repeats: { fallback: 3, min: 1, whole: true },
  /** Load on the three nodes while a member joins, as a share of their saturation load. */
  share: { fallback: 0.5, min: 0.01, whole: false },
  /** Duration of the soak. */
  minutes: { fallback: 60, min: 0.1, whole: false },
  /** Microseconds that each sync takes longer in the bench workloads. */
  'sync-us': { fallback: 0, min: 0, whole: true },
  /** Connections of the bench overload, in place of its own counts. */
  connections: { fallback: undefined, min: 1, whole: true },
  /** First of 40 ports. */
  port: { fallback: 7600, min: 1024, whole: true },
  /** Seconds for which the memory bench holds its data. */
  hold: { fallback: 10, min: 1, whole: true },
};

export const USAGE = `usage: npm run bench [-- [${BENCHES.join('|')}|all] ...] [--rounds 5] [--scale 1] [--members N] [--hold 10] [--case NAME]
       [--keys N] [--repeats 3] [--share 0.5] [--from ${SOURCES.join('|')}] [--minutes 60] [--sync-us 0] [--connections N]
       [--clients ${PLACES.join(',')}] [--reliable-pops] [--peers NAME,...] [--port 7600] [--out bench/results.ndjson] [--dist DIR] [--base DIR]
Peers: ${CHOOSABLE_PEERS.join(', ')}.
Without a name: ${DEFAULT_BENCHES.join(', ')}. --dist measures that build and compiles nothing;
--base measures another one beside it. See bench/README.md.`;

export class UsageError extends Error {}

function numberOption(name, text) {
  const { min, whole } = NUMBERS[name];
  const value = Number(text);
  if (text === undefined || text === '' || !(value >= min) || (whole && !Number.isInteger(value))) {
    throw new UsageError(`--${name} is a ${whole ? 'whole ' : ''}number of at least ${min}, not '${text ?? ''}'`);
  }
  return value;
}

export function parseOptions(words) {
  const options = {
    benches: [],
    givenPeers: undefined,
    out: path.join(root, 'bench/results.ndjson'),
    dist: undefined,
    base: undefined,
    from: SOURCES[0],
    /** Places of clients that workloads measures beside the leader. With `follower`, publish and overload send through one. */
    clients: [],
    /** Whether the bench workloads also measures a cluster with `reliable-pops none`. */
    'reliable-pops': false,
    /** Filter for the benches workloads, memory, free, long, overload, types and sick: only cases whose names contain this run. */
    case: '',
    ...Object.fromEntries(Object.entries(NUMBERS).map(([name, { fallback }]) => [name, fallback])),
  };
  for (let i = 0; i < words.length; i++) {
    const word = words[i];
    if (word === 'all') options.benches.push(...BENCHES.filter((name) => !ALONE.includes(name)));
    else if (BENCHES.includes(word)) options.benches.push(word);
    else if (word === '--out' || word === '--dist' || word === '--base') {
      if (words[i + 1] === undefined) throw new UsageError(`${word} needs a path`);
      options[word.slice(2)] = path.resolve(words[++i]);
    } else if (word === '--case') options.case = words[++i] ?? '';
    else if (word === '--peers') options.givenPeers = peerList(words[++i]);
    else if (word === '--clients') options.clients = placeList(words[++i]);
    else if (word === '--reliable-pops') options['reliable-pops'] = true;
    else if (word === '--from') options.from = sourceOf(words[++i]);
    else if (word.startsWith('--') && NUMBERS[word.slice(2)] !== undefined)
      options[word.slice(2)] = numberOption(word.slice(2), words[++i]);
    else throw new UsageError(`'${word}' is neither a bench nor an option`);
  }
  if (options.benches.length === 0) options.benches = [...DEFAULT_BENCHES];
  options.benches = [...new Set(options.benches)];
  options.members ??= Math.max(1000, Math.round(5_000_000 * options.scale));
  options.keys ??= Math.max(1000, Math.round(5_000_000 * options.scale));
  options.peers = peersOf(options, PEER_NAMES);
  return options;
}

/**
 * Returns the peers that `--peers` names, or else those of `usual` that are installed.
 * @returns {string[]}
 */
export function peersOf({ givenPeers, base }, usual) {
  const names = givenPeers ?? installedOf(CHOOSABLE_PEERS.filter((name) => usual.includes(name)));
  return base === undefined ? names : withBase(names);
}

function sourceOf(text = '') {
  if (!SOURCES.includes(text)) throw new UsageError(`--from is one of ${SOURCES.join(', ')}, not '${text}'`);
  return text;
}

function placeList(text = '') {
  const chosen = text.split(',');
  if (!chosen.every((place) => PLACES.includes(place)))
    throw new UsageError(`--clients takes a list of ${PLACES.join(', ')}, not '${text}'`);
  return PLACES.filter((place) => chosen.includes(place));
}

function peerList(text = '') {
  const chosen = text.split(',');
  const unknown = chosen.filter((name) => !CHOOSABLE_PEERS.includes(name));
  if (unknown.length > 0)
    throw new UsageError(`--peers: '${unknown.join(',')}' is none of ${CHOOSABLE_PEERS.join(', ')}`);
  return CHOOSABLE_PEERS.filter((name) => chosen.includes(name));
}
