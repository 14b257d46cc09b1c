// The users page: shows ACL users and their permissions, and changes them on all nodes.
import { fieldsOf, run, runAll } from './api.js';
import { card, confirmed, h, put, table, toast } from './dom.js';
import { shown } from './format.js';
import { filledText, form, submit } from './forms.js';
import { once } from './keys.js';
import { refresher } from './refresh.js';

/** @param {import('./app.js').App} app */
export function users(app) {
  const [maySet, mayDelete] = [app.may('ACL SETUSER'), app.may('ACL DELUSER')];
  const list = h('div');
  const name = h('input', {
    id: 'user-name',
    placeholder: 'Name',
    'aria-label': 'Name',
    autocapitalize: 'none',
    spellcheck: false,
    autocomplete: 'off',
  });
  const password = h('input', {
    id: 'user-password',
    type: 'password',
    placeholder: 'New password (optional)',
    'aria-label': 'New password (optional)',
    autocomplete: 'new-password',
  });
  const rules = h('input.mono', {
    id: 'user-rules',
    placeholder: 'on ~user:* +@read -@dangerous',
    'aria-label': 'Rules',
    autocapitalize: 'none',
    spellcheck: false,
  });

  const { load, node: refresh } = refresher(app, async () => {
    /** @type {string[]} */
    const names = await run(['ACL', 'USERS']);
    const all = (await runAll(names.map((one) => ['ACL', 'GETUSER', one]))).map(fieldsOf);
    put(
      list,
      table(
        ['User', 'Login', 'Commands', 'Keys', 'Channels', ''],
        all.map((one, i) => {
          const user = names[i] ?? '';
          const flags = /** @type {string[]} */ (one['flags'] ?? []);
          const passwords = one['passwords']?.length ?? 0;
          const selectors = (one['selectors'] ?? []).map(fieldsOf);
          /** @param {string} field */
          const cell = (field) =>
            h('span.mono.cell', [one, ...selectors].map((part) => shown(part[field]) || 'none').join('\nor '));
          return [
            h('b.mono.cell', shown(user)),
            !flags.includes('on')
              ? 'disabled'
              : flags.includes('nopass')
                ? 'without a password'
                : passwords > 0
                  ? `with ${passwords} ${passwords === 1 ? 'password' : 'passwords'}`
                  : 'has no password yet',
            cell('commands'),
            cell('keys'),
            cell('channels'),
            (maySet || mayDelete) &&
              h(
                'div.actions',
                maySet &&
                  h(
                    'button.small',
                    {
                      'aria-label': `Change ${shown(user)}`,
                      onclick: () => {
                        name['value'] = user;
                        rules.focus();
                      },
                    },
                    'Change',
                  ),
                user === 'default' || !mayDelete
                  ? null
                  : h(
                      'button.small.danger',
                      { 'aria-label': `Delete ${shown(user)}`, onclick: () => remove(user) },
                      'Delete',
                    ),
              ),
          ];
        }),
      ),
    );
  });
  /** @param {string} user */
  const remove = async (user) => {
    if (!(await confirmed('Delete this user?', `${shown(user)} is logged out on all nodes at once.`, 'Delete'))) return;
    await app.attempt(async () => {
      const deleted = await run(['ACL', 'DELUSER', user], { write: true });
      toast(deleted === 0 ? 'That user no longer exists.' : 'Deleted.');
      await load();
    });
  };
  const set = async () => {
    const words = rules['value'].trim() === '' ? [] : rules['value'].trim().split(/\s+/);
    // The password comes last, so that a rule such as reset or nopass does not remove it.
    const all = password['value'] === '' ? words : ['resetpass', ...words, `>${password['value']}`];
    await run(['ACL', 'SETUSER', filledText(name), ...all], { write: true });
    password['value'] = '';
    rules['value'] = '';
    toast(`${name['value']} is changed on all nodes.`);
    await load();
  };
  return {
    node: h(
      'div.page',
      h('h1', 'Users'),
      card('Users and permissions', [refresh], list),
      !app.mayWrite
        ? h('p.dim', 'A standby has the users of its primary: change them there.')
        : maySet &&
            card(
              'Add a user, or add rules to one',
              form(app, 'form.search', set, name, password, rules, submit('button.main', { id: 'set-user' }, 'Set')),
              h(
                'p.dim',
                "Rules are those of ACL SETUSER, and are added to the user's current rules: on or off, ~pattern for " +
                  'keys, &pattern for channels, +command and +@category to allow, - to deny, reset to clear all. A new ' +
                  "user is off until it is set on. A new password replaces all of the user's passwords.",
              ),
            ),
    ),
    update: once(load),
  };
}
