// The login form, and the end of a login.
//
// What must hold: a document serves one login. Its end reloads the document, so nothing that a page or a module has
// kept, and no answer that is still on its way, can reach the next user. No page may use the browser's storage.
import { ask, LoggedOut, query } from './api.js';
import { h, icon, put } from './dom.js';

/** @typedef {import('./app.js').Who} Who */

const LOGOUT_MS_MAX = 4000;

/** True once the reload has begun. Requests still fail until it ends, and must not begin it again. */
let hasEnded = false;
/** True once the user has asked to log out. Any request may then be the first to learn that the login has ended. */
let isLeaving = false;

/** Returns the browser's login, and shows the form first if it has none. @returns {Promise<Who>} */
export async function logIn() {
  const why = history.state?.whyLoggedOut ?? '';
  if (why !== '') history.replaceState(null, '');
  try {
    const who = await ask('who');
    return who.user === undefined ? showForm(who.needsPassword, why) : who;
  } catch (error) {
    return showForm(true, /** @type {Error} */ (error).message);
  }
}

/** Ends the login on the node. Throws if the node has not confirmed that. */
export async function logOut() {
  isLeaving = true;
  try {
    await query('logout', {}, LOGOUT_MS_MAX);
  } catch (error) {
    if (!(error instanceof LoggedOut)) throw error;
  }
  endLogin('');
}

/** @param {string} why is shown in the form */
export function endLogin(why) {
  if (hasEnded) return;
  hasEnded = true;
  put(document.body);
  // The rest of the address may name a key or a query.
  const address = isLeaving ? `/${location.hash.split('/')[0]}` : location.href;
  history.replaceState({ whyLoggedOut: why }, '', address);
  location.reload();
}

/** @param {boolean} needsPassword @param {string} why @returns {Promise<Who>} */
function showForm(needsPassword, why) {
  const fault = h('p.fault', { role: 'alert' }, why);
  const user = h('input', {
    name: 'user',
    autocomplete: 'username',
    autocapitalize: 'none',
    spellcheck: false,
    placeholder: 'default',
  });
  const password = h('input', { name: 'password', type: 'password', autocomplete: 'current-password' });
  const button = h('button.main', { type: 'submit' }, 'Log in');
  const isOpenLine = location.protocol === 'http:' && !/^(localhost|127\..*|\[::1\])$/.test(location.hostname);
  const form = h(
    'form.login',
    h('div.mark', icon('mark')),
    h('h1', 'Holdfast'),
    h('p.dim', location.host),
    h('label', 'User', user),
    h('label', 'Password', password),
    fault,
    button,
    needsPassword ? null : h('p.dim', 'The user default needs no password here: just log in.'),
    isOpenLine ? h('p.warn', 'This connection is not encrypted: others on the network could read the password.') : null,
  );
  put(document.body, form);
  (needsPassword ? user : button).focus();
  return new Promise((resolve) =>
    form.addEventListener('submit', async (event) => {
      event.preventDefault();
      button.disabled = true;
      try {
        resolve(await query('login', { user: user['value'], password: password['value'] }));
      } catch (error) {
        fault.textContent = /** @type {Error} */ (error).message;
        password['value'] = '';
        button.disabled = false;
      }
    }),
  );
}
