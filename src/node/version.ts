// Version of this release, from package.json: 0.N.P, where N is the machine version. It is for people to read, and no
// format or protocol depends on it.
import fs from 'node:fs';

const manifest = JSON.parse(fs.readFileSync(new URL('../../package.json', import.meta.url), 'utf8')) as {
  version: string;
};

export const VERSION: string = manifest.version;
