export interface NewerServer {
  readonly name: string;
  readonly version: string;
  readonly prefix: string;
  readonly program: string;
  readonly cli: string;
}

export const REDIS_8: NewerServer;
export const VALKEY_9: NewerServer;
export const KVROCKS: NewerServer;
export const REDIS_PY_7: Omit<NewerServer, 'cli'>;
export const ARQ: Omit<NewerServer, 'cli'>;
export const CELERY_5_6: Omit<NewerServer, 'cli'>;
export const REDISVL: Omit<NewerServer, 'cli'>;
export const HELM: Omit<NewerServer, 'cli'>;
export const ACTIONLINT: Omit<NewerServer, 'cli'>;
export function whyMissing(server: Omit<NewerServer, 'cli'>): string | undefined;
export function ensureNewerServers(servers?: readonly Omit<NewerServer, 'cli'>[]): void;
