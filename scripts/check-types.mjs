// Checks the types of the JavaScript in scripts, bench and examples, except for the files that tsconfig.scripts.json excludes.
// `tsc` cannot do that: it also reports on an excluded file as soon as another imports it.
import path from 'node:path';
import ts from 'typescript';
import { root } from './prepare.mjs';

/** @param {readonly ts.Diagnostic[]} diagnostics */
function fail(diagnostics) {
  const host = { getCanonicalFileName: String, getCurrentDirectory: () => root, getNewLine: () => '\n' };
  process.stdout.write(ts.formatDiagnostics(diagnostics, host));
  process.exitCode = 1;
}

const config = ts.getParsedCommandLineOfConfigFile(path.join(root, 'tsconfig.scripts.json'), undefined, {
  ...ts.sys,
  onUnRecoverableConfigFileDiagnostic: (diagnostic) => fail([diagnostic]),
});
if (config !== undefined) {
  const program = ts.createProgram(config.fileNames, config.options);
  const diagnostics = [
    ...config.errors,
    ...program.getOptionsDiagnostics(),
    ...config.fileNames.flatMap((name) => {
      const file = program.getSourceFile(name);
      return [...program.getSyntacticDiagnostics(file), ...program.getSemanticDiagnostics(file)];
    }),
  ];
  if (diagnostics.length > 0) fail(diagnostics);
}
