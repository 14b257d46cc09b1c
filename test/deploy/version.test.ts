// The release is 0.N.P, where N is the machine version, and every file that names the release agrees with package.json.
import { expect, test } from 'vitest';
import { MACHINE_VERSION } from '../../src/base/machine-version.ts';
import { VERSION } from '../../src/node/version.ts';
import { read } from '../docs/markdown.ts';

const { version } = JSON.parse(read('package.json')) as { version: string };

test('the version is 0.N.P, and N is the machine version', () => {
  expect(version).toMatch(new RegExp(`^0\\.${MACHINE_VERSION}\\.\\d+$`));
});

test('the command line and INFO take the version from package.json', () => {
  expect(VERSION).toBe(version);
});

test('the lock file names this release', () => {
  const lock = JSON.parse(read('package-lock.json')) as {
    version: string;
    packages: Record<string, { version: string }>;
  };
  expect([lock.version, lock.packages['']?.version]).toEqual([version, version]);
});

test('the image names this release', () => {
  const containerfile = read('deploy/Containerfile');
  expect(containerfile).toContain(`org.opencontainers.image.version="${version}"`);
  expect(containerfile).toContain(` -t holdfast:${version} `);
});

test("the chart names this release, which is also its image's default tag", () => {
  expect(read('deploy/helm/holdfast/Chart.yaml')).toContain(`\nversion: ${version}\nappVersion: ${version}\n`);
  expect(read('deploy/helm/holdfast/values.yaml')).toContain("\n  tag: ''\n");
});
