export interface NewerServer {
  readonly name: string;
  readonly version: string;
  readonly prefix: string;
  readonly program: string;
  readonly cli: string;
}

export const REDIS_8: NewerServer;
export const VALKEY_9: NewerServer;
export function whyMissing(server: NewerServer): string | undefined;
export function ensureNewerServers(): void;
