// Builds the package, for npm's scripts `prepare` and `prepack`.
//
// `prepare` runs after `npm install` in a checkout, and in npm's clone of a git URL. Without the development
// dependencies it builds nothing and succeeds, so that `npm ci --omit=dev` works. `prepack` (argument `pack`) installs
// what is missing, or fails, because `npm pack` would otherwise make a package without code.
import { demandNodeVersion } from './node-version.mjs';
import { buildPackage, canBuild, install } from './prepare.mjs';

const isPacking = process.argv[2] === 'pack';
demandNodeVersion();
if (isPacking) install();
if (canBuild()) {
  buildPackage();
} else {
  console.error(
    `holdfast: not built, for the development dependencies are not installed${isPacking ? '; `npm ci` installs them' : ''}`,
  );
  if (isPacking) process.exitCode = 1;
}
