// An alert: something wrong in a cluster, as nodes send it to each other and to the console, doctor and status.

export interface Alert {
  /** Stable code in kebab case, for scripts. */
  readonly name: string;
  /** critical: clients or data are at risk now. warning: they will be, or a second fault would harm them. */
  readonly severity: 'critical' | 'warning';
  /** Name of the member; empty if the alert is about the whole cluster. */
  readonly member: string;
  /** Sentences without a full stop: what is wrong, and what to do. The text names the member too. */
  readonly text: string;
  readonly advice: string;
}

export const ALERT_FIELDS = ['name', 'severity', 'member', 'text', 'advice'] as const satisfies (keyof Alert)[];

export const alertLine = ({ text, advice }: Alert): string => `${text}. ${advice}.`;

/** Checks an alert that another process has sent. */
export function isAlert(value: unknown): value is Alert {
  const fields = (value ?? {}) as Record<string, unknown>;
  return ALERT_FIELDS.every((field) => typeof fields[field] === 'string');
}

/** Puts critical alerts first, and in each group those about the whole cluster. */
export function sortedAlerts(alerts: Iterable<Alert>): Alert[] {
  const keyOf = ({ severity, member }: Alert): string => `${severity} ${member}`;
  return [...alerts].sort((a, b) => Number(keyOf(a) > keyOf(b)) - Number(keyOf(a) < keyOf(b)));
}
