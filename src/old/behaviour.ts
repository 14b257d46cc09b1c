// Form of a line in the tables of old behaviours (behaviours/).

export interface Behaviour {
  /** Last machine version whose entries have the behaviour. */
  readonly last: number;
  /** Sentence that says what such an entry does. */
  readonly was: string;
}

export type Behaviours = Readonly<Record<string, Behaviour>>;
