// Runs a machine in its own process, so that it can use another version of Node than the test. Each input line is a log
// entry in base64, and is answered with an Applied as a line of JSON. That Node must be able to run TypeScript
// directly.
import { createInterface } from 'node:readline';
import { newMachine } from '../../snapshots/twins.ts';
import { applyTo, type Applied } from './applied.ts';

const machine = newMachine();
for await (const line of createInterface({ input: process.stdin })) {
  const applied: Applied = applyTo(machine, Buffer.from(line, 'base64'));
  process.stdout.write(`${JSON.stringify(applied)}\n`);
}
