// `npm run example NAME`: installs the dependencies if needed, then runs examples/NAME.mjs.
import fs from 'node:fs';
import { install } from '../../scripts/prepare.mjs';

const folder = new URL('..', import.meta.url);
const names = fs.readdirSync(folder).flatMap((file) => (file.endsWith('.mjs') ? [file.replace('.mjs', '')] : []));
const [name = '', ...rest] = process.argv.slice(2);
if (!names.includes(name) || rest.length > 0) {
  console.error(`usage: [PORTS=6379,6380,6381] npm run example ${names.join('|')}`);
  process.exit(2);
}
install();
await import(new URL(`${name}.mjs`, folder).href);
