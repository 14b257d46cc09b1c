// Random commands on Bloom filters, valid and not, for comparisons with Redis 8. They keep to what both servers treat
// alike: no COPY, and no filter near the limit of size.
import type { Prng } from '../../../src/base/prng.ts';
import { headerOf } from '../../../src/features/bloom/machine/header.ts';
import { newShape, Option, type Shape, type SubFilter } from '../../../src/features/bloom/machine/shape.ts';
import { FOOTER_BYTES } from '../../../src/store/rdb/payload-footer.ts';
import { Harness } from '../../commands/harness.ts';
import type { Command } from '../../commands/newer/compare.ts';

const KEYS = ['a', 'b', 'c', 'd', 'e', 'f'];
const RATES = ['0.01', '0.1', '0.25', '0.5', '0.999', '.125', '1e-9', '1e-300', '1e-323', '5e-324'];
const BAD_RATES = ['0', '1', '-0.1', 'inf', 'nan', '', ' 0.1', '0.1 ', '1e-400', '1e400', 'x'];
const BAD_NUMBERS = ['-1', '1073741825', '9223372036854775807', '9223372036854775808', '1.0', '01', '+1', '', 'x'];

const latin1 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1');
const some = <T>(random: Prng, max: number, make: () => T): T[] => Array.from({ length: random.between(1, max) }, make);
const noise = (random: Prng, length: number): string =>
  latin1(Uint8Array.from({ length }, () => random.below(256) & random.below(256)));

const key = (random: Prng): string => random.pick(random.chance(0.02) ? ['nonscaling', 'EXPANSION'] : KEYS);
const item = (random: Prng): string =>
  random.chance(0.8) ? `item:${random.below(150)}` : noise(random, random.below(34));
const items = (random: Prng): string[] => some(random, random.chance(0.1) ? 60 : 5, () => item(random));

function rate(random: Prng): string {
  if (random.chance(0.1)) return random.pick(BAD_RATES);
  return random.chance(0.5) ? random.pick(RATES) : `${random.between(1, 9999)}e-${random.between(4, 8)}`;
}

const capacity = (random: Prng): string | number =>
  random.chance(0.1) ? random.pick(['0', ...BAD_NUMBERS]) : random.pick([1, 2, 3, 7, 20, random.between(1, 60)]);
const expansion = (random: Prng): string | number =>
  random.chance(0.15) ? random.pick(['32769', ...BAD_NUMBERS]) : random.pick([0, 1, 1, 2, 3, 9]);

function reserveOptions(random: Prng): Command {
  const option = (): Command =>
    random.pick([[], ['NONSCALING'], ['EXPANSION', expansion(random)], ['expansion', 1], ['EXPANSION'], ['other']]);
  return some(random, 2, option).flat();
}

function insertOptions(random: Prng): Command {
  const option = (): Command =>
    random.pick([
      [],
      [random.pick(['CAPACITY', 'c']), capacity(random)],
      [random.pick(['ERROR', 'eR']), rate(random)],
      [random.pick(['EXPANSION', 'e']), expansion(random)],
      [random.pick(['NOCREATE', 'NONSCALING', 'no', 'nxC'])],
      random.chance(0.2) ? [random.pick(['', 'other', 'ERROR', 'ITEMS'])] : [],
    ]);
  return some(random, 3, option).flat();
}

/** Returns a header of BF.LOADCHUNK: as commands make it, as older releases of the module did, or damaged. */
function header(random: Prng): string {
  const shape = newShape({ errorRate: 0.02, capacity: random.between(1, 9), expansion: 2, isScaling: true })!;
  const first = shape.subFilters[0]!;
  const changed = (fields: Partial<SubFilter>): Shape => ({ ...shape, subFilters: [{ ...first, ...fields }] });
  const text = latin1(
    headerOf(
      random.pick([
        shape,
        { ...changed({ bytes: 16, bitsLog2: random.between(1, 8) }), options: Option.wideHashes },
        { ...shape, subFilters: [{ ...first, items: 3 }, first] },
        { ...shape, expansion: 0 },
        { ...shape, options: shape.options | random.pick([Option.nonScaling, 16]) },
        changed({ bytes: random.pick([0, 13, 22, 23]) }),
        changed({ capacity: 0 }),
        changed({ hashes: first.hashes + 1 }),
        changed({ errorRate: random.pick([0, 1, 0.9]) }),
      ]),
    ),
  );
  return random.chance(0.9) ? text : random.pick([text.slice(0, -1), `${text}x`, `\x09${text.slice(1)}`, '']);
}

/** Returns what Holdfast's DUMP gives for some filter. */
function payload(random: Prng, source: Harness): string {
  source.run('DEL', 'k');
  source.runList(['BF.INSERT', 'k', 'CAPACITY', random.between(1, 9), 'ITEMS', ...items(random)]);
  return source.run('DUMP', 'k') as string;
}

function cursor(random: Prng): string | number {
  if (random.chance(0.1)) return random.pick(BAD_NUMBERS);
  return random.pick([0, 1, 1, 9, 17, random.below(50), random.below(200)]);
}

export function bloomCommands(random: Prng): () => Command {
  const source = new Harness({ databases: 1 });
  const makers: ReadonlyArray<() => Command> = [
    () => ['BF.RESERVE', key(random), rate(random), capacity(random), ...reserveOptions(random)],
    () => ['BF.RESERVE', key(random), rate(random), capacity(random)],
    () => ['BF.ADD', key(random), item(random)],
    () => ['BF.MADD', key(random), ...items(random)],
    () => ['BF.INSERT', key(random), ...insertOptions(random), random.pick(['ITEMS', 'i']), ...items(random)],
    () => ['BF.INSERT', key(random), 'CAPACITY', 5, ...insertOptions(random)],
    () => ['BF.EXISTS', key(random), item(random)],
    () => ['BF.MEXISTS', key(random), ...items(random)],
    () => [random.pick(['BF.CARD', 'BF.INFO', 'BF.DEBUG', 'DUMP']), key(random)],
    () => [random.pick(['BF.CARD', 'BF.INFO', 'BF.DEBUG', 'DUMP']), key(random)],
    () => ['BF.INFO', key(random), random.pick(['capacity', 'SIZE', 'Filters', 'ITEMS', 'EXPANSION', 'other'])],
    () => ['BF.SCANDUMP', key(random), cursor(random)],
    () => ['BF.LOADCHUNK', key(random), 1, header(random)],
    () => ['BF.LOADCHUNK', key(random), cursor(random), noise(random, random.pick([0, 1, 3, 8, 16]))],
    () => ['DEL', key(random), key(random)],
    () =>
      random.pick<() => Command>([
        () => ['RESTORE', key(random), 0, payload(random, source), 'REPLACE'],
        () => ['SET', key(random), 'text', 'NX'],
        () => [random.pick(['TYPE', 'GET', 'LLEN', 'BF.ADD', 'BF.MEXISTS']), key(random)],
        () => ['OBJECT', 'ENCODING', key(random)],
        () => ['RENAME', key(random), key(random)],
        () => ['BF.INFO', key(random), 'SIZE', 'ITEMS'],
      ])(),
  ];
  return () => random.pick(makers)();
}

/** Cuts the RDB version and the checksum off a reply of DUMP. */
export const comparable = (reply: string, command: Command): string =>
  command[0] === 'DUMP' && reply.length > FOOTER_BYTES ? reply.slice(0, -FOOTER_BYTES - 2) : reply;
