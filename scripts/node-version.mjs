// Checks the operating system, and the Node.js version against `engines` in package.json. This file uses old syntax, so
// that it runs on the versions that it rejects.
import fs from 'node:fs';

const manifest = JSON.parse(fs.readFileSync(new URL('../package.json', import.meta.url), 'utf8'));

/** `range` is of the form `>=20.19 <21 || >=24`, `version` of the form `20.19.5`. */
export function satisfies(version, range) {
  const numbers = (text) => text.split('.').map(Number);
  const compare = (a, b) => {
    for (let i = 0; i < 3; i++) {
      const difference = (a[i] || 0) - (b[i] || 0);
      if (difference !== 0) return difference;
    }
    return 0;
  };
  const own = numbers(version.replace(/-.*/, ''));
  return range.split('||').some((part) =>
    part
      .trim()
      .split(/\s+/)
      .every((bound) => {
        const match = /^(>=|<)(\d+(?:\.\d+)*)$/.exec(bound);
        if (match === null) throw new Error('package.json: engines.node has a bound that is not understood: ' + bound);
        const difference = compare(own, numbers(match[2]));
        return match[1] === '>=' ? difference >= 0 : difference < 0;
      }),
  );
}

/** Returns an error message if this version of Node.js is not supported, otherwise undefined. */
export function nodeVersionError(version = process.versions.node) {
  if (satisfies(version, manifest.engines.node)) return undefined;
  return (
    'Node.js ' + version + ' cannot run Holdfast: it needs 20.19 or a later 20, 22.13 or a later 22, or 24 and later'
  );
}

/** Returns an error message if this operating system or this version of Node.js cannot run Holdfast. */
export function systemError() {
  if (process.platform !== 'win32') return nodeVersionError();
  return 'Windows cannot run Holdfast: use WSL (`wsl --install`), and install Node.js and Holdfast inside it';
}

/** Exits the process if this system cannot run Holdfast. Every build in this checkout imports it by this name. */
export function demandNodeVersion() {
  const error = systemError();
  if (error === undefined) return;
  console.error('holdfast: ' + error);
  process.exit(1);
}
