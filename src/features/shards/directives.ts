// Directives that make a cluster one of several shards.
import { NO_SECRET } from '../../base/cluster-secrets.ts';
import { type Endpoint, endpointText } from '../../base/endpoint.ts';
import { parseSlotRanges, slotRangesText, type SlotRange } from '../../base/slot-ranges.ts';
import { declare, type DirectiveRules, text, type ValuesOf } from '../../server/config/config-kinds.ts';
import type { CoreValues } from '../../server/config/core-directives.ts';

const ADDRESS = /^(?:\[([0-9A-Fa-f:.]+)\]|([A-Za-z0-9._-]+)):(\d{1,5})$/;

function parseEndpoint(arg: string): Endpoint | undefined {
  const [, bracketed, host = bracketed, digits] = ADDRESS.exec(arg) ?? [];
  const port = Number(digits);
  return host !== undefined && port >= 1 && port <= 65_535 ? { host, port } : undefined;
}

export const shardDirectives = {
  shard: text('', {
    group: 'cluster',
    scope: 'compared',
    form: /^[A-Za-z0-9_-]{0,32}$/,
    expected: 'a name of up to 32 letters, digits, - and _',
    docs:
      'Name of the shard that this cluster is, the same on all its members. Clients must then use cluster mode, and ' +
      'the keys of one command must lie in one slot. All shards need the same cluster-secret. Empty: no shards.',
  }),
  'shard-seeds': declare<readonly Endpoint[]>(
    [],
    {
      group: 'cluster',
      scope: 'node',
      docs:
        'Client addresses of members of other shards, as host:port. One is enough: the node learns the rest, and ' +
        'keeps them in its data directory. Name TLS ports if port is 0 or tls-cluster is yes.',
    },
    {
      expected: 'addresses as host:port, separated by commas or spaces',
      multiple: true,
      parse: (args) => {
        const value: Endpoint[] = [];
        for (const [arg] of args.join(' ').matchAll(/[^ ,]+/g)) {
          const endpoint = parseEndpoint(arg);
          if (endpoint === undefined) return { ok: false, error: `'${arg}' is not of the form host:port` };
          value.push(endpoint);
        }
        return { ok: true, value };
      },
      format: (value) => value.map(endpointText).join(','),
    },
  ),
  'shard-slots': declare<readonly SlotRange[]>(
    [],
    {
      group: 'cluster',
      scope: 'compared',
      docs:
        'Slots that this cluster takes when it first becomes a shard, such as 0-8191; ignored after that. No two ' +
        'shards may name the same slot. Empty: the shard starts without slots, and holdfast shards move gives it some.',
    },
    {
      expected: 'slots and ranges of slots from 0 to 16383, such as 0-8191,9000',
      multiple: true,
      parse: (args) => {
        const value = parseSlotRanges(args.join(' '));
        return value === undefined
          ? { ok: false, error: 'argument must be slots and ranges of slots from 0 to 16383' }
          : { ok: true, value };
      },
      format: (value) => slotRangesText(value).replaceAll(' ', ','),
    },
  ),
};

export const shardRules: DirectiveRules<CoreValues & ValuesOf<typeof shardDirectives>> = {
  implyDefaults(values, isGiven) {
    if (values.shard !== '' && !isGiven('cluster-enabled')) values['cluster-enabled'] = true;
  },
  *mistakes(values) {
    if (values.shard === '') {
      for (const directive of ['shard-seeds', 'shard-slots'] as const)
        if (values[directive].length > 0) yield { directive, problem: "it needs the shard's name: set shard" };
      return;
    }
    for (const directive of ['restore-to-moment', 'restore-from-survivor'] as const)
      if (values[directive].length > 0)
        yield {
          directive,
          problem:
            'it cannot be used on a shard, whose slots may have moved since; use holdfast shards restore for all shards, ' +
            'or holdfast restore and holdfast shards replace for one',
        };
    if (!values['cluster-enabled']) yield { directive: 'cluster-enabled', problem: 'a shard needs cluster mode' };
    if (values['cluster-secret'] === '')
      yield { directive: 'shard', problem: 'shards log in to each other by the cluster-secret: set the same on all' };
    // Shards log in by the secret, on the client port and with all rights.
    if (values['cluster-secret-previous'] === NO_SECRET)
      yield {
        directive: 'cluster-secret-previous',
        problem: `${NO_SECRET} lets in peers without a secret, which a shard must not: remove it`,
      };
    if (values.port === 0 && values['tls-port'] === 0)
      yield { directive: 'shard', problem: 'other shards need a client port to connect to: set port or tls-port' };
    else if (values['tls-cluster'] === 'yes' && values['tls-port'] === 0)
      yield { directive: 'shard', problem: 'with tls-cluster yes, shards connect to each other by TLS: set tls-port' };
  },
};
