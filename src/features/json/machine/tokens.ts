// The fixed tokens of JSON's text, for the code that parses or prints it.

export const [QUOTE, BACKSLASH, COMMA, COLON] = [0x22, 0x5c, 0x2c, 0x3a];
export const [OPEN_ARRAY, CLOSE_ARRAY, OPEN_OBJECT, CLOSE_OBJECT] = [0x5b, 0x5d, 0x7b, 0x7d];

/** Indexed by `Kind`. */
export const LITERALS = ['null', 'false', 'true'];
