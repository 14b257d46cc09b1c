// The discovery commands of libraries that these tests do not run, sent over a plain socket, and each library's rule
// for choosing where to write. The commands were recorded between the libraries and a node. A library sends the same
// ones when it connects and after a failover.
import { RespClient, type Reply } from './resp.ts';

interface Library {
  readonly name: string;
  /** True for Sentinel mode: the questions go to sentinel-port. */
  readonly asksSentinel?: boolean;
  readonly greeting: readonly string[];
  readonly questions: readonly string[];
  /** Returns the port that the library writes to, by the answers of the node at `own`; undefined if these name none. */
  readonly choose: (answers: readonly Reply[], own: number) => number | undefined;
}

const slotsMaster = ([slots]: readonly Reply[]): number => {
  const [[first, last, [, port]]] = slots as [[number, number, [string, number]]];
  if (first !== 0 || last !== 16_383) throw new Error(`the master has slots ${first} to ${last}`);
  return port;
};
const sentinelMaster = (answers: readonly Reply[]): number => Number((answers.at(-1) as readonly string[])[1]);
const says = (answer: Reply | undefined, line: RegExp): boolean => typeof answer === 'string' && line.test(answer);
const isMaster = (replication: Reply | undefined, own: number): number | undefined =>
  says(replication, /^role:master\r?$/m) ? own : undefined;

const goRedis = ['HELLO 3', 'CLIENT SETINFO LIB-NAME go-redis(,go1.26.3)', 'CLIENT SETINFO LIB-VER 9.22.0'];
const jedis = ['HELLO 3', 'CLIENT SETINFO LIB-NAME jedis', 'CLIENT SETINFO LIB-VER 8.0.0'];
const stackExchange = [
  'HELLO 3',
  'CLIENT SETNAME app(SE.Redis-v3.0.0)',
  'CLIENT SETINFO lib-name SE.Redis',
  'CLIENT SETINFO lib-ver 3.0.0',
  'CLIENT ID',
];
const glide = ['HELLO 3', 'CLIENT SETINFO LIB-NAME GlideJS', 'CLIENT SETINFO LIB-VER 2.5.3'];

const LIBRARIES: readonly Library[] = [
  { name: 'go-redis NewClusterClient', greeting: goRedis, questions: ['CLUSTER SLOTS'], choose: slotsMaster },
  {
    name: 'go-redis NewFailoverClient',
    asksSentinel: true,
    greeting: goRedis,
    questions: ['SENTINEL sentinels mymaster', 'SENTINEL get-master-addr-by-name mymaster'],
    choose: sentinelMaster,
  },
  { name: 'Jedis RedisClusterClient', greeting: jedis, questions: ['CLUSTER SLOTS'], choose: slotsMaster },
  {
    name: 'Jedis RedisSentinelClient',
    asksSentinel: true,
    greeting: jedis,
    questions: ['SENTINEL GET-MASTER-ADDR-BY-NAME mymaster'],
    choose: sentinelMaster,
  },
  {
    name: 'StackExchange.Redis',
    greeting: stackExchange,
    questions: [
      'INFO replication',
      'CONFIG GET replica-read-only',
      'CONFIG GET databases',
      'SENTINEL MASTERS',
      'INFO server',
      'CLUSTER NODES',
      'GET __Booksleeve_TieBreak',
    ],
    choose: ([replication], own) => isMaster(replication, own),
  },
  {
    name: 'StackExchange.Redis with serviceName',
    asksSentinel: true,
    greeting: ['HELLO 3'],
    questions: [
      'INFO server',
      'SENTINEL MASTERS',
      'PING',
      'SENTINEL REPLICAS mymaster',
      'SENTINEL GET-MASTER-ADDR-BY-NAME mymaster',
    ],
    // The library recognises a Sentinel only by this field.
    choose: (answers) => (says(answers[0], /^redis_mode:sentinel\r?$/m) ? sentinelMaster(answers) : undefined),
  },
  {
    name: 'valkey-glide GlideClient',
    greeting: glide,
    questions: ['INFO REPLICATION'],
    choose: ([replication], own) => isMaster(replication, own),
  },
  {
    name: 'valkey-glide GlideClusterClient',
    greeting: [...glide, 'CLIENT SETNAME glide_management_connection'],
    questions: ['CLUSTER SLOTS'],
    choose: slotsMaster,
  },
];

/** Asks all nodes, and returns the ports that each library writes to. */
export async function choices(
  nodes: readonly { readonly port: number }[],
  sentinelOf: ReadonlyMap<number, number>,
): Promise<Record<string, number[]>> {
  const chosen: Record<string, number[]> = {};
  for (const { name, asksSentinel, greeting, questions, choose } of LIBRARIES) {
    const ports = new Set<number>();
    for (const { port } of nodes) {
      const client = await RespClient.connect(asksSentinel === true ? sentinelOf.get(port)! : port);
      for (const args of greeting) await client.ask(...args.split(' '));
      const answers: Reply[] = [];
      for (const args of questions) answers.push(await client.ask(...args.split(' ')));
      client.close();
      const master = choose(answers, port);
      if (master !== undefined) ports.add(master);
    }
    chosen[name] = [...ports];
  }
  return chosen;
}

export const everyLibrary = (port: number): Record<string, number[]> =>
  Object.fromEntries(LIBRARIES.map(({ name }) => [name, [port]]));
