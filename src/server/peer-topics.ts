// Declares the topics on which members ask one another (peer-questions.ts). A peer is authenticated but may run another
// release, so each question and each answer is validated before any code sees it.
import { parsedJson } from '../base/checks.ts';

export interface Codec<Value> {
  encode(value: Value): string;
  /** Returns undefined if the text is malformed. */
  decode(text: string): Value | undefined;
}

export interface Topic<Question, Answer> {
  /** Name on the wire. A change that older builds would misread needs a new name. */
  readonly name: string;
  readonly question: Codec<Question>;
  /** An answer must not encode as the empty text, which says that the member has none. */
  readonly answer: Codec<Answer>;
  /** True if a repeated question must not be handled again: the member then repeats its first answer. */
  readonly acts?: boolean;
}

/** Topic whose questions and answers travel in messages of its owner, who hands the answers to `answered`. */
export interface OwnMessages<Question> {
  readonly name: string;
  message(id: number, question: Question): Uint8Array;
}

export const TEXT: Codec<string> = { encode: (text) => text, decode: (text) => text };

/** Codec for a question without arguments, and for the answer to a notice. */
export const NOTHING: Codec<null> = { encode: () => '', decode: () => null };

/** Codec for an integer ≥ 0. */
export const COUNT: Codec<number> = {
  encode: String,
  decode: (text) => (/^\d{1,16}$/.test(text) ? Number(text) : undefined),
};

export const jsonCodec = <Value>(isValid: (value: unknown) => value is Value): Codec<Value> => ({
  encode: (value) => JSON.stringify(value),
  decode: (text) => {
    const value = parsedJson(text);
    return isValid(value) ? value : undefined;
  },
});
