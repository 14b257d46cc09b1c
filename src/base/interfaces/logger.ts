// Log for the operator. Real: src/platform/logger.ts.
// `message` is a constant text that can be searched for; variable parts go into `fields`.

export interface Logger {
  debug(fields: object, message: string): void;
  info(fields: object, message: string): void;
  warn(fields: object, message: string): void;
  error(fields: object, message: string): void;
}
