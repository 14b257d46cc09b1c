// Keeps secrets out of what the system shows of our processes: every account can read a command line.
//
// A child of ours gets a command line and an environment without secrets, and one more pipe. It reads that pipe to its
// end before anything else: a Handover as JSON.
//
// What must hold: every `holdfast` command that Holdfast starts is started by `spawnHoldfast`.
import { type ChildProcess, type IOType, spawn, type SpawnOptions } from 'node:child_process';
import fs from 'node:fs';
import type { Socket } from 'node:net';
import { optionArgOf } from '../base/option-arg.ts';
import { FOREIGN_SECRETS } from '../platform/helper-environment.ts';
import { directive, directiveNamed } from '../server/config/directives.ts';
import { nameOf } from '../server/config/environment.ts';
import { IGNORED_SECRETS } from '../server/config/redis-directives.ts';
import { MAIN } from './parent.ts';

/** Number of the descriptor from which a child reads its Handover. */
const PIPE_VARIABLE = 'HOLDFAST_PIPE';
const SECRET_OPTION = /^user$|password$/;
const URL_LOGIN = /(?<=:\/\/).*@/s;

interface Handover {
  /** All arguments, since a later directive overrides an earlier one. */
  readonly args: readonly string[];
  readonly secretVariables: NodeJS.ProcessEnv;
}

function isSecretOption(given: string): boolean {
  const [name, lower] = [directiveNamed(given), given.toLowerCase()];
  return name === undefined ? IGNORED_SECRETS.has(lower) || SECRET_OPTION.test(lower) : directive(name).sensitive;
}

const isSecretVariable = (name: string): boolean =>
  name.startsWith('HOLDFAST_') ? isSecretOption(nameOf(name)) : FOREIGN_SECRETS.has(name);

/** Leaves out the options whose values are secret, and the logins in URLs. */
export function withoutSecrets(args: readonly string[]): string[] {
  let isSecret = false;
  return args.flatMap((arg) => {
    const option = optionArgOf(arg);
    if (option !== undefined) isSecret = isSecretOption(option.name);
    return isSecret ? [] : arg.replace(URL_LOGIN, '');
  });
}

interface ChildOptions extends Omit<SpawnOptions, 'stdio'> {
  readonly stdio: ReadonlyArray<IOType | 'ipc' | number>;
  /** Options of Node.js itself. */
  readonly runtime?: readonly string[];
}

/** `args`: subcommand and its arguments. */
export function spawnHoldfast(
  args: readonly string[],
  { stdio, runtime = [], env = process.env, ...options }: ChildOptions,
): ChildProcess {
  const shown: NodeJS.ProcessEnv = {};
  const handover: Handover = { args, secretVariables: {} };
  for (const [name, value] of Object.entries(env))
    (isSecretVariable(name) ? handover.secretVariables : shown)[name] = value;
  const child = spawn(process.execPath, [...runtime, MAIN, ...withoutSecrets(args)], {
    ...options,
    stdio: [...stdio, 'pipe'],
    env: { ...shown, [PIPE_VARIABLE]: String(stdio.length) },
  });
  // A process that could not be started may have no pipes. One that ends early breaks this pipe, and reports its end.
  const pipe = (child.stdio as ReadonlyArray<unknown> | undefined)?.[stdio.length] as Socket | undefined;
  pipe?.on('error', () => {}).end(JSON.stringify(handover), () => pipe.destroy());
  return child;
}

/** Returns the arguments of this process, and leaves no secret in its command line. */
export function takeArguments(): readonly string[] {
  const descriptor = process.env[PIPE_VARIABLE];
  if (descriptor !== undefined) {
    const { args, secretVariables } = JSON.parse(fs.readFileSync(Number(descriptor), 'utf8')) as Handover;
    fs.closeSync(Number(descriptor));
    Reflect.deleteProperty(process.env, PIPE_VARIABLE);
    // The system shows only the environment with which a process has started.
    Object.assign(process.env, secretVariables);
    return args;
  }
  const args = process.argv.slice(2);
  const shown = withoutSecrets(args).join(' ');
  // A title can't be longer than the command line, whose path of the program may be relative.
  if (shown !== args.join(' ')) process.title = `holdfast ${shown}`;
  return args;
}
