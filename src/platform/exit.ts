// Ends this process with an exit code, even while a call to a mounted object store hangs.

/**
 * Node.js joins the threads of its pool before it exits, and so would wait for a hung call for ever. A kill would lose
 * the exit code. So a process with such a call under way replaces itself, last of all, by a program that only exits.
 */
export function exitDespiteHungCalls(code: number): never {
  if (process.getActiveResourcesInfo().some((kind) => kind.startsWith('FSReq')))
    process.once('exit', () =>
      process.execve?.(process.execPath, [process.execPath, '-e', `process.exit(${code})`], {}),
    );
  process.exit(code);
}
