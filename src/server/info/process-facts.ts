export interface ProcessFacts {
  readonly rssBytes: number;
  readonly systemBytes: number;
  readonly userCpuSeconds: number;
  readonly systemCpuSeconds: number;
  /** Time that the engine thread was busy. */
  readonly busySeconds: number;
  /** Log lines that the process has dropped since its start. */
  readonly droppedLogLines: number;
  readonly pid: number;
  readonly os: string;
  readonly executable: string;
  readonly nodeVersion: string;
}

/** Certificate in force. */
export interface TlsFacts {
  readonly serial: string;
  readonly expiresInSeconds: number;
}
