// Figures about a node's memory, for MEMORY and INFO.

export interface MemoryFigures {
  /** Keys, values and tables, exactly. */
  readonly usedBytes: number;
  /** The same, without the values that are on a tier's disk. */
  readonly allocatedBytes: number;
  readonly peakBytes: number;
  readonly residentBytes: number;
  /** Segments and tables taken from the system for data. */
  readonly reservedBytes: number;
  /** Part of usedBytes that an empty keyspace uses. */
  readonly startupBytes: number;
  /** Part of usedBytes beside keys and values. */
  readonly overheadBytes: number;
  readonly clientBytes: number;
  /** Writes on their way to the log. */
  readonly logBufferBytes: number;
  readonly scriptBytes: number;
  readonly libraryBytes: number;
}
