// Runs the command line. Each command is a file beside this one or in a feature's folder. Only the requested one is
// loaded: a third of a node's start is loading code.
import { demandNodeVersion } from '../../scripts/node-version.mjs';
import { errorText, OperationalError } from '../base/errors.ts';
import { featureCommandNamed } from '../features/all-cli.ts';
import { takeArguments } from '../node/secret-args.ts';
import { VERSION } from '../node/version.ts';
import { routeLookups } from '../platform/names/lookups.ts';
import { split, takeOption } from '../platform/options.ts';
import { escapeControlsOn } from '../platform/terminal.ts';
import { helpAsked, helpOf, overview, unknownCommand } from './help.ts';

function explain(name: string): void {
  const text = name === '' ? overview() : helpOf(name);
  if (text === undefined) throw unknownCommand(name);
  process.stdout.write(text);
}

async function makeDirectory(args: readonly string[]): Promise<void> {
  const { file, directives } = split(args);
  const rejoin = takeOption(directives, 'rejoin');
  if (rejoin !== undefined && rejoin !== 'yes' && rejoin !== 'no') {
    throw new OperationalError('CONFIG', `command line: --rejoin must be yes or no, not '${rejoin}'`);
  }
  const through = takeOption(directives, 'join');
  const { init, join } = await import('./init.ts');
  const identity =
    through === undefined
      ? init(file, directives, rejoin === 'yes')
      : await join(file, directives, through, rejoin === 'yes');
  process.stdout.write(
    `created the data directory of node ${identity.nodeName} in cluster ` +
      `${identity.clusterId}${identity.rejoining !== null ? '; it rejoins the cluster when it starts' : ''}\n`,
  );
}

async function run(argv: readonly string[]): Promise<void> {
  const asked = helpAsked(argv);
  if (asked !== undefined) {
    explain(asked);
    return;
  }
  const [command = '', ...args] = argv;
  // These two check for typos by themselves, since they have an exit code of their own for a wrong command line.
  if (command !== 'doctor' && command !== 'status') (await import('./typos.ts')).demandNoTypos(command, args);
  switch (command) {
    case 'start':
    case 'serve': {
      const { file, directives } = split(args);
      await (await import('./serve.ts'))[command](file, directives);
      return;
    }
    case 'init':
      await makeDirectory(args);
      return;
    case 'local':
      await (await import('./local.ts')).local(args);
      return;
    case 'addnode':
    case 'movenode':
    case 'removenode':
    case 'members': {
      const { addNode, members, moveNode, removeNode } = await import('./members-command.ts');
      await { addnode: addNode, members, movenode: moveNode, removenode: removeNode }[command](args);
      return;
    }
    case 'resize':
      await (await import('./resize.ts')).resize(args);
      return;
    case 'snapshotter': {
      const { file, directives } = split(args);
      await (await import('./snapshotter.ts')).snapshotter(file, directives);
      return;
    }
    case 'snapshot':
      await (await import('./snapshot-command.ts')).snapshotCommand(args);
      return;
    case 'restore':
      await (await import('./restore.ts')).restore(args);
      return;
    case 'disown':
      await (await import('./disown.ts')).disown(args);
      return;
    case 'log':
      await (await import('./log-command.ts')).logCommand(args);
      return;
    case 'key':
      await (await import('./key-command.ts')).keyCommand(args);
      return;
    case 'key-replay':
      await (await import('./key/console-replay.ts')).replayForConsole();
      return;
    case 'upgrade':
      await (await import('./upgrade.ts')).upgrade(args);
      return;
    case 'export':
      await (await import('./export-live.ts')).exportLive(args);
      return;
    case 'import':
      if (/^rediss?:/.test(args[0] ?? '')) await (await import('./import-live.ts')).importLive([...args]);
      else await (await import('./import.ts')).importDump(args);
      return;
    case 'rescue':
      await (await import('./rescue.ts')).rescue(args);
      return;
    case 'health':
      process.exitCode = (await (await import('./health.ts')).health(args)) ? 0 : 1;
      return;
    case 'doctor':
      // Don't wait for nodes that have not answered.
      process.exit(await (await import('./doctor.ts')).doctor(args));
      return;
    case 'status':
      process.exitCode = await (await import('./status.ts')).status(args);
      return;
    case 'chaos':
      process.exitCode = (await (await import('./chaos.ts')).chaos(args)) ? 0 : 1;
      return;
    case 'version':
    case '--version':
      process.stdout.write(`${VERSION}\n`);
      return;
    default: {
      const ofFeature = featureCommandNamed(command);
      if (ofFeature === undefined) throw unknownCommand(command);
      await ofFeature.run(args);
    }
  }
}

// Must run before code that an old release of Node.js can't load.
demandNodeVersion();
routeLookups();
escapeControlsOn(process.stdout);
escapeControlsOn(process.stderr);
// A reader such as `head` may end early. The command then loses its output, but still finishes its work.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code === 'EPIPE') return;
  process.stderr.write(`holdfast: the output cannot be written: ${errorText(error)}\n`);
  process.exit(1);
});
run(takeArguments()).catch((thrown: unknown) => {
  const text =
    thrown instanceof OperationalError
      ? thrown.message
      : thrown instanceof Error
        ? (thrown.stack ?? thrown.message)
        : errorText(thrown);
  process.stderr.write(`holdfast: ${text}\n`);
  process.exit(1);
});
