#!/usr/bin/env node
// The `holdfast` command. An installed package has the built code; a checkout builds it if needed.
import fs from 'node:fs';
import { demandNodeVersion } from './node-version.mjs';

async function main() {
  demandNodeVersion();
  const sources = new URL('./prepare.mjs', import.meta.url);
  if (fs.existsSync(sources)) {
    const { buildPackage, install } = await import(sources.href);
    install();
    buildPackage();
  }
  const built = new URL('../dist/cli/main.js', import.meta.url);
  if (!fs.existsSync(built)) {
    console.error(
      "holdfast: this installation has no built code, for npm did not run the package's `prepare` script when it installed it from git " +
        '(`ignore-scripts` or `allow-scripts` in its configuration?). Allow it and install again, or install a packed release: ' +
        '`npm pack` in a checkout makes one',
    );
    process.exit(1);
  }
  await import(built.href);
}

main();
