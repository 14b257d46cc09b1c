import { expect } from 'vitest';

/** Matches a parsed error reply that has this text. */
export const errorWith = (text: string): unknown => ({ error: expect.stringContaining(text) as string });
