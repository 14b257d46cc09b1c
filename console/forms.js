// Forms and buttons of the pages. An action can't start twice, its input is checked before anything is sent, and text
// that the user has typed is dropped only after a question.
import { Refused, Unknown } from './api.js';
import { confirmed, h } from './dom.js';

/** @typedef {import('./app.js').App} App */
/** @typedef {import('./dom.js').Child} Child */
/** @typedef {HTMLElement & Record<string, any>} Control */

/** Longest TTL, about 300 years, as in src/server/console/key-history.ts. */
const TTL_SECONDS_MAX = 1e10;
const SCORE = /^[+-]?(?:inf|(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?)$/i;
const EDITED_CHARS_MAX = 32 * 1024;

/**
 * Returns a form that runs an action when it is submitted, by Enter or by its `submit` button. The form takes no input
 * until the action's promise settles. If the user may go on meanwhile, as in a search, the action returns none.
 * @param {App} app @param {string} tag @param {() => unknown} action @param {...(Child | Child[])} children
 */
export function form(app, tag, action, ...children) {
  const onsubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    void runLocked(app, node, action);
  };
  const node = h(tag, { onsubmit, onkeydown: ignoreHeldEnter, noValidate: true }, ...children);
  return node;
}

/** @param {string} tag @param {import('./dom.js').Props} props @param {string} label */
export function submit(tag, props, label) {
  const onclick = (/** @type {MouseEvent} */ event) => isRepeated(event) && event.preventDefault();
  return h(tag, { ...props, type: 'submit', onclick }, label);
}

/**
 * @param {App} app @param {string} tag @param {import('./dom.js').Props} props @param {string} label
 * @param {() => Promise<unknown>} action
 */
export function button(app, tag, props, label, action) {
  const onclick = (/** @type {MouseEvent} */ event) => isRepeated(event) || void runLocked(app, node, action);
  const node = h(tag, { ...props, type: 'button', onclick, onkeydown: ignoreHeldEnter }, label);
  return node;
}

/**
 * Returns true for the second click of a double click. The first one's action may have ended by then, and another
 * row's button may have moved under the pointer.
 * @param {MouseEvent} event
 */
const isRepeated = (event) => event.detail > 1;

/** @param {KeyboardEvent} event */
function ignoreHeldEnter(event) {
  if (event.repeat && event.key === 'Enter' && !(event.target instanceof HTMLTextAreaElement)) event.preventDefault();
}

/**
 * Runs an action while its form or button takes no input. Then gives the focus back, since a disabled button loses it.
 * The form has the class `doubted` from an unknown outcome until the next success.
 * @param {App} app @param {Control} node @param {() => unknown} action
 */
async function runLocked(app, node, action) {
  if (node.ariaBusy === 'true') return;
  const focused = node.contains(document.activeElement) ? /** @type {HTMLElement} */ (document.activeElement) : null;
  const region = /** @type {HTMLElement | null} */ (node.closest('[tabindex]'));
  const controls = /** @type {Control[]} */ ([node, ...node.querySelectorAll('*')]);
  const lock = (/** @type {boolean} */ isLocked) => {
    node.ariaBusy = String(isLocked);
    for (const control of controls) {
      if (control.matches('button, select')) control['disabled'] = isLocked;
      if (control.matches('input, textarea')) control['readOnly'] = isLocked;
    }
  };
  lock(true);
  await app.attempt(async () => {
    try {
      await action();
      node.classList.remove('doubted');
    } catch (error) {
      if (error instanceof Unknown) node.classList.add('doubted');
      throw error;
    }
  });
  lock(false);
  if (focused === null || document.activeElement !== document.body) return;
  (focused.isConnected ? focused : (document.getElementById(focused.id) ?? region))?.focus({ preventScroll: true });
}

/** Returns a field for text that is only looked up. @param {string} label @param {import('./dom.js').Props} [props] */
export const lookupField = (label, props = {}) =>
  h('input', { placeholder: label, 'aria-label': label, autocapitalize: 'none', spellcheck: false, ...props });

/** Returns a field for text that will be written. @param {string} label @param {import('./dom.js').Props} [props] */
export const field = (label, props = {}) => lookupField(label, { 'data-draft': true, ...props });

/** @param {string} label @param {import('./dom.js').Props} [props] */
export const ttlField = (label, props = {}) => field(label, { type: 'number', min: '1', ...props });

/** @param {string} label @param {string} text has only line feeds */
export const textArea = (label, text = '') =>
  h('textarea', {
    rows: Math.min(20, text.split('\n').length + 2),
    placeholder: label,
    'aria-label': label,
    'data-draft': true,
    spellcheck: false,
    defaultValue: text,
  });

/**
 * Returns the line ending of a value that a textarea can edit without damage; otherwise undefined. A textarea holds
 * only text, and turns every line ending into a line feed.
 * @param {import('./format.js').Bytes | undefined} value
 */
export function editableLineEnd(value) {
  if (typeof value !== 'string' || value.length > EDITED_CHARS_MAX) return undefined;
  const others = value.replaceAll('\r\n', '');
  if (others.includes('\r')) return undefined;
  if (others.length === value.length) return '\n';
  return others.includes('\n') ? undefined : '\r\n';
}

/** Returns a textarea for a stored text that has an `editableLineEnd`. @param {string} label @param {string} stored */
export function textEditor(label, stored) {
  const lineEnd = editableLineEnd(stored) ?? '\n';
  const node = textArea(label, stored.replaceAll(lineEnd, '\n'));
  return { node, read: () => String(node['value']).replaceAll('\n', lineEnd) };
}

/** Returns the error for wrong input, and leads the user to its field. @param {Control} input @param {string} why */
export function invalid(input, why) {
  input.focus();
  return new Refused(why);
}

/** @param {Control} input @returns {string} */
export function filledText(input) {
  if (input['value'] === '') throw invalid(input, `Fill in "${input.ariaLabel}". Nothing was written.`);
  return input['value'];
}

/** @param {Control} input */
export function scoreIn(input) {
  const score = String(input['value']).trim();
  if (!SCORE.test(score) || Math.abs(Number(score)) === Infinity)
    throw invalid(input, 'A score must be a number. Nothing was written.');
  return score;
}

/** Reads a `ttlField`. Redis takes a TTL below 1 as an order to delete. @param {Control} input */
export function ttlIn(input) {
  const seconds = input['valueAsNumber'];
  if (Number.isInteger(seconds) && seconds >= Number(input['min']) && seconds <= TTL_SECONDS_MAX) return seconds;
  const range = `from ${input['min']} to ${TTL_SECONDS_MAX.toLocaleString('en-US')}`;
  throw invalid(input, `A TTL must be a whole number of seconds, ${range}. Nothing was written.`);
}

/** @param {Control} input @returns {number | undefined} */
export const optionalTtlIn = (input) => (isTyped(input) ? ttlIn(input) : undefined);

/** The value of a number field is empty while its text is no number. @param {Control} input */
const isTyped = (input) => input['value'] !== input['defaultValue'] || input['validity'].badInput;

/** Returns the fields with text that was typed and not written. @param {Element} place */
export const draftsIn = (place) =>
  /** @type {Control[]} */ ([...place.querySelectorAll('[data-draft]')]).filter(isTyped);

/**
 * Returns true if `place` may be replaced: it has no typed text, or the user gives that up.
 * @param {Element} place @param {Element} [used] a part of `place` whose text the action itself uses
 */
export async function mayDrop(place, used) {
  const drafts = draftsIn(place).filter((input) => used?.contains(input) !== true);
  if (drafts.length === 0) return true;
  const sentences = drafts.map((input) => {
    const isSent = input.closest('form.doubted, form[aria-busy=true]') !== null;
    return `The text in "${input.ariaLabel}" ${isSent ? 'was submitted, and its outcome is unknown' : 'has not been written'}.`;
  });
  return confirmed('Discard what you typed?', sentences.join(' '), 'Discard');
}

/**
 * Returns a switch between views. `choose` returns false to keep the present one.
 * @param {App} app @param {string} name @param {readonly string[]} labels @param {number} first
 * @param {(chosen: number) => Promise<boolean | void> | void} choose
 */
export function choice(app, name, labels, first, choose) {
  const buttons = labels.map((label, i) =>
    button(app, 'button', { 'aria-pressed': String(i === first) }, label, async () => {
      if ((await choose(i)) !== false) buttons.forEach((one, k) => (one.ariaPressed = String(k === i)));
    }),
  );
  return h('div.choice', { role: 'group', 'aria-label': name }, buttons);
}
