// `npm run build`: installs, and rebuilds everything. Given a directory, it builds only the package's files there, and
// only if they are older than src.
import path from 'node:path';
import { build, buildPackage, install } from './prepare.mjs';

const [dist] = process.argv.slice(2);
if (dist === undefined) {
  install();
  build(true);
} else buildPackage(path.resolve(dist));
