// Reads the recorded answers of other servers. They are other people's data, and lie beside the repository.
import fs from 'node:fs';
import path from 'node:path';
import zlib from 'node:zlib';

const FOLDER = process.env['HOLDFAST_ORACLES'] ?? path.join(import.meta.dirname, '../../../shared/oracles');

export const hasOracles = fs.existsSync(FOLDER);
export const NO_ORACLES = `there are no recorded answers in ${FOLDER}; set HOLDFAST_ORACLES`;

export function oracleText(name: string): string {
  const bytes = fs.readFileSync(path.join(FOLDER, name));
  return (name.endsWith('.gz') ? zlib.gunzipSync(bytes) : bytes).toString();
}

export const oracleLines = <Line>(name: string): Line[] =>
  oracleText(name)
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => JSON.parse(line) as Line);
