// Checks the operating system, and the Node.js version against `engines` in package.json. This file uses old syntax, so
// that it runs on the versions that it rejects.
import fs from 'node:fs';
import modules from 'node:module';

const manifest = JSON.parse(fs.readFileSync(new URL('../package.json', import.meta.url), 'utf8'));

const MAJOR_MIN = Number(manifest.engines.node.replace('>=', ''));

/** Returns an error message if this version of Node.js is not supported, otherwise undefined. */
export function nodeVersionError(version = process.versions.node) {
  if (parseInt(version, 10) >= MAJOR_MIN) return undefined;
  return 'Node.js ' + version + ' cannot run Holdfast: it needs ' + MAJOR_MIN + ' or later';
}

/** Early releases of Node.js 26 lack node:ffi, or hide it behind a flag. Nodes call Linux's C library by it. */
function ffiError() {
  if (process.platform !== 'linux' || modules.isBuiltin('node:ffi')) return undefined;
  return 'this Node.js has no node:ffi: install the latest release of Node.js ' + MAJOR_MIN;
}

/** Returns an error message if this operating system or this version of Node.js cannot run Holdfast. */
export function systemError() {
  if (process.platform !== 'win32') return nodeVersionError() || ffiError();
  return 'Windows cannot run Holdfast: use WSL (`wsl --install`), and install Node.js and Holdfast inside it';
}

/** Exits the process if this system cannot run Holdfast. Every build in this checkout imports it by this name. */
export function demandNodeVersion() {
  const error = systemError();
  if (error === undefined) return;
  console.error('holdfast: ' + error);
  process.exit(1);
}
