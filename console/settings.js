// The settings page: lists and describes the directives, and changes those that can change at run time.
import { ask, run } from './api.js';
import { h, put, toast } from './dom.js';
import { button, form, submit } from './forms.js';
import { once } from './keys.js';
import { refresher } from './refresh.js';

/**
 * @typedef {{ name: string, group: string, docs: string, canChange: boolean, replicated: boolean, fixed: boolean,
 * sensitive: boolean, defaultText: string }} Directive
 */

/** @param {import('./app.js').App} app */
export function settings(app) {
  /** @type {Directive[]} */
  let directives = [];
  /** @type {Map<string, string>} */
  let values = new Map();
  const list = h('div.settings');
  const filter = h('input', {
    type: 'search',
    placeholder: 'Find: memory, slow, tls…',
    'aria-label': 'Find a directive',
    oninput: () => show(),
  });
  const changed = h('input', { type: 'checkbox', onchange: () => show() });

  const { load, node: refresh } = refresher(app, async () => {
    directives = await ask('directives');
    /** @type {string[]} */
    const pairs = await run(['CONFIG', 'GET', '*']);
    values = new Map(pairs.flatMap((name, i) => (i % 2 === 0 ? [[name, pairs[i + 1] ?? '']] : [])));
    show();
  });

  const show = () => {
    const wanted = filter['value'].trim().toLowerCase();
    const rows = directives.filter(
      (one) =>
        (values.has(one.name) || one.sensitive) &&
        (!changed['checked'] || isChanged(one)) &&
        `${one.name} ${one.docs} ${one.group}`.toLowerCase().includes(wanted),
    );
    const groups = [...new Set(rows.map(({ group }) => group))];
    put(
      list,
      groups.length === 0
        ? h('p.none', 'No directive matches.')
        : groups.map((group) =>
            h('section.card', h('header', h('h2', title(group))), rows.filter((one) => one.group === group).map(row)),
          ),
    );
  };

  /** Patterns leave out Holdfast's own secrets, and the page never asks for them. @param {string | undefined} value */
  const secretText = (value) => (value === undefined ? 'not shown' : value === '' ? 'not set' : 'set, not shown');

  /** @param {Directive} one */
  const isChanged = (one) => !one.fixed && (values.get(one.name) ?? one.defaultText) !== one.defaultText;

  /** @param {Directive} one */
  const row = (one) => {
    const value = values.get(one.name) ?? '';
    const place = h('div.set');
    const rest = () =>
      put(
        place,
        h(
          isChanged(one) ? 'code.own' : 'code',
          one.sensitive ? secretText(values.get(one.name)) : value === '' ? '(empty)' : value,
        ),
        one.canChange && app.may('CONFIG SET') && (app.mayWrite || !one.replicated)
          ? h('button.small', { 'aria-label': `Change ${one.name}`, onclick: () => void app.attempt(edit) }, 'Change')
          : null,
      );
    const edit = async () => {
      // Read the value again: it may have changed since the page was loaded.
      const [, value = ''] = one.sensitive ? [] : await run(['CONFIG', 'GET', one.name]);
      const input = h('input', {
        value: one.sensitive ? '' : value,
        type: one.sensitive ? 'password' : 'text',
        'aria-label': one.name,
        autocomplete: 'off',
        spellcheck: false,
      });
      const set = async () => {
        await run(['CONFIG', 'SET', one.name, input['value']], { write: true });
        await load();
        toast(`${one.name} is changed on ${one.replicated ? 'all nodes' : 'this node, until it restarts'}.`);
      };
      const cancel = h('button.small', { type: 'button', onclick: rest }, 'Cancel');
      put(place, form(app, 'form.actions', set, input, submit('button.small.main', {}, 'Set'), cancel));
      input.focus();
    };
    rest();
    return h(
      'div.directive',
      h('div', h('b.mono', one.name), one.replicated ? h('em', 'all nodes') : null, h('small', one.docs)),
      place,
    );
  };

  const rewrite = async () => {
    await run(['CONFIG', 'REWRITE'], { write: true });
    toast('Saved to the configuration file.');
  };
  const save = button(app, 'button', {}, 'Save to the configuration file', rewrite);
  const loadFirst = once(load);

  return {
    node: h(
      'div.page',
      h('div.bar', h('h1', 'Settings'), h('label.check', changed, 'only non-default values'), refresh),
      filter,
      list,
      h('div.bar', h('p.dim', 'Changes last until the node restarts, except those marked "all nodes".'), save),
    ),
    update: () => {
      save.hidden = !app.info['config_file'] || !app.may('CONFIG REWRITE');
      return loadFirst();
    },
  };
}

/** @param {string} group */
const title = (group) => (group === 'fixed' ? 'Fixed values' : `${group[0]?.toUpperCase()}${group.slice(1)}`);
