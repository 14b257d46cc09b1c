// Runs `holdfast health`: asks a probe of the node on this machine, for images without curl. It runs every few seconds,
// so it loads no code of commands.
import { get } from 'node:http';
import { errorText, OperationalError } from '../base/errors.ts';
import { nodeConfigFiles } from '../node/config-files.ts';
import { reachable } from '../platform/bind-address.ts';
import { split } from '../platform/options.ts';
import { readConfig } from '../server/config/config-file.ts';

const PATHS: ReadonlyMap<string, string> = new Map([
  ['alive', '/health'],
  ['ready', '/ready'],
  ['voting', '/voting'],
]);
const ANSWER_MS_MAX = 10_000;
const SHOWN_CHARS_MAX = 4096;

interface Answer {
  readonly isGood: boolean;
  readonly text: string;
}

function ask(host: string, port: number, path: string): Promise<Answer> {
  return new Promise((resolve) => {
    const signal = AbortSignal.timeout(ANSWER_MS_MAX);
    const failed = (thrown: Error): void => {
      const why = signal.aborted ? `no answer within ${ANSWER_MS_MAX / 1000} s` : errorText(thrown);
      resolve({ isGood: false, text: `the node does not answer on its http-port, ${host}:${port}: ${why}` });
    };
    get({ host, port, path, signal, agent: false }, (response) => {
      let text = '';
      response.setEncoding('utf8');
      response.on('data', (chunk: string) => (text = (text + chunk).slice(0, SHOWN_CHARS_MAX)));
      response.on('error', failed);
      response.on('end', () => resolve({ isGood: response.statusCode === 200, text: text.trimEnd() }));
    }).on('error', failed);
  });
}

/** Prints the answer, and returns whether the probe passed. */
export async function health(args: readonly string[]): Promise<boolean> {
  const named = PATHS.get(args[0] ?? '');
  const { file, directives } = split(named === undefined ? args : args.slice(1));
  const { values } = readConfig(nodeConfigFiles, file, directives, () => []);
  if (values['http-port'] === 0)
    throw new OperationalError(
      'CONFIG',
      "http-port: health needs the node's HTTP port; give its configuration file, --http-port or HOLDFAST_HTTP_PORT",
    );
  const { isGood, text } = await ask(reachable(values['http-bind']), values['http-port'], named ?? '/ready');
  process.stdout.write(`${text}\n`);
  return isGood;
}
