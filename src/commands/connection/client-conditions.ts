// Conditions that select clients for CLIENT LIST and CLIENT KILL. They are plain data, so that they can travel to other
// members; client-filters.ts parses them from a command.
import { isRecord } from '../../base/checks.ts';
import type { ClientCondition, ClientFilter, ClientInfo } from '../api.ts';

type Test = (client: ClientInfo) => boolean;
/** Returns undefined if the value has the wrong type. */
type TestMaker = (value: unknown) => Test | undefined;

/** An unset name or library is '', and matches no filter. */
const text =
  (of: (client: ClientInfo) => string): TestMaker =>
  (wanted) =>
    typeof wanted === 'string' ? (client) => wanted !== '' && of(client) === wanted : undefined;

const atLeast =
  (of: (client: ClientInfo) => number): TestMaker =>
  (least) =>
    typeof least === 'number' ? (client) => of(client) >= least : undefined;

const letters =
  (of: (client: ClientInfo) => string): TestMaker =>
  (given) => {
    if (typeof given !== 'string') return undefined;
    const wanted = [...new Set(given)];
    return (client) => wanted.every((letter) => of(client).includes(letter));
  };

/** Takes "10.0.0.1:6379" or "[::1]:6379". */
const hostOf = (addr: string): string => addr.slice(0, addr.lastIndexOf(':')).replace(/^\[(.*)\]$/, '$1');

const TESTS: Readonly<Record<ClientCondition['name'], TestMaker>> = {
  ID: (list) => {
    if (!Array.isArray(list) || !list.every((id) => typeof id === 'number')) return undefined;
    const ids = new Set(list);
    return ({ id }) => ids.has(id);
  },
  TYPE: text(({ type }) => type),
  USER: (name) => (typeof name === 'string' ? ({ user }) => user === name : undefined),
  DB: (wanted) => (typeof wanted === 'number' ? ({ db }) => db === wanted : undefined),
  ADDR: text(({ addr }) => addr),
  LADDR: text(({ laddr }) => laddr),
  IP: text(({ addr }) => hostOf(addr)),
  NAME: text(({ name }) => name),
  'LIB-NAME': text(({ library }) => library.name),
  'LIB-VER': text(({ library }) => library.version),
  FLAGS: letters(({ flags }) => flags || 'N'),
  CAPA: letters(({ capabilities }) => capabilities),
  MAXAGE: atLeast(({ ageSeconds }) => ageSeconds),
  IDLE: atLeast(({ idleSeconds }) => idleSeconds),
};

function isCondition(value: unknown): value is ClientCondition {
  if (!isRecord(value) || typeof value['isNegated'] !== 'boolean') return false;
  const { name } = value;
  if (typeof name !== 'string' || !Object.hasOwn(TESTS, name)) return false;
  return TESTS[name as ClientCondition['name']](value['value']) !== undefined;
}

/** A condition of a later release makes the whole filter invalid: without it, KILL would close too many clients. */
export const isClientFilter = (value: unknown): value is ClientFilter =>
  Array.isArray(value) && value.every(isCondition);

export function matcherOf(filter: ClientFilter): Test {
  const tests = filter.map(({ name, value, isNegated }): Test => {
    const test = TESTS[name](value)!;
    return isNegated ? (client) => !test(client) : test;
  });
  return (client) => tests.every((test) => test(client));
}

/** Returns the ids to which the filter is confined, if it is. */
export function idsOf(filter: ClientFilter): readonly number[] | undefined {
  for (const condition of filter) if (condition.name === 'ID' && !condition.isNegated) return condition.value;
  return undefined;
}
