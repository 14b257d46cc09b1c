// Environment for the system's programs that Holdfast runs for itself, such as flock. They need no secret.

/** Variables of other programs whose secrets Holdfast reads too. */
export const FOREIGN_SECRETS: ReadonlySet<string> = new Set([
  'AWS_SECRET_ACCESS_KEY',
  'AWS_SESSION_TOKEN',
  'REDISCLI_AUTH',
]);

export const helperEnvironment = (): NodeJS.ProcessEnv =>
  Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !name.startsWith('HOLDFAST_') && !FOREIGN_SECRETS.has(name)),
  );
