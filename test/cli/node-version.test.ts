// Which releases of Node.js are refused, by what package.json says: 21 and 22.1 have no zlib.crc32.
import { expect, test } from 'vitest';
import { nodeVersionError, satisfies } from '../../scripts/node-version.mjs';

test('20.19 and later, 22.13 and later, 24 and later work', () => {
  for (const version of ['20.19.0', '20.20.2', '22.13.0', '22.22.1', '24.0.0', '24.0.0-nightly', '25.1.0', '26.3.0'])
    expect(nodeVersionError(version), version).toBeUndefined();
});

test('others are refused by a message that says what works', () => {
  for (const version of ['12.22.12', '18.20.8', '20.18.3', '21.7.3', '22.1.0', '22.12.0', '23.11.1']) {
    expect(nodeVersionError(version), version).toBe(
      `Node.js ${version} cannot run Holdfast: it needs 20.19 or a later 20, 22.13 or a later 22, or 24 and later`,
    );
  }
});

test('a range of a form that the check does not know is a mistake, not a yes', () => {
  expect(() => satisfies('20.19.0', '^20.19.0')).toThrow(
    /engines\.node has a bound that is not understood: \^20\.19\.0/,
  );
});
