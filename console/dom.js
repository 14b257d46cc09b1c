// DOM helpers. Data from the database is always inserted as text: nothing here parses HTML.

/** @typedef {Node | string | number | null | undefined | false} Child */
/** @typedef {Record<string, any>} Props */

/**
 * Creates an element. Props whose names begin with "on" are listeners. The others are set as properties if the element
 * has them, otherwise as attributes.
 * @param {string} tag "div", or "div.class.another" @param {...(Props | Child | Child[])} rest
 * properties first, where there are some @returns {HTMLElement & Record<string, any>}
 */
export function h(tag, ...rest) {
  const [name = 'div', ...classes] = tag.split('.');
  const node = /** @type {HTMLElement & Record<string, any>} */ (document.createElement(name));
  node.className = classes.join(' ');
  const [first] = rest;
  if (typeof first === 'object' && first !== null && !(first instanceof Node) && !Array.isArray(first)) {
    rest.shift();
    for (const [key, value] of Object.entries(/** @type {Props} */ (first))) {
      if (key.startsWith('on')) node.addEventListener(key.slice(2), value);
      else if (value === false || value === undefined) continue;
      else if (key in node && key !== 'list') node[key] = value;
      else node.setAttribute(key, value === true ? '' : String(value));
    }
  }
  fill(node, .../** @type {(Child | Child[])[]} */ (rest));
  return node;
}

/** @param {Node} node @param {...(Child | Child[])} children */
function fill(node, ...children) {
  for (const child of children.flat()) {
    if (child === null || child === undefined || child === false) continue;
    node.appendChild(child instanceof Node ? child : document.createTextNode(String(child)));
  }
}

/**
 * Replaces the node's children. If one of them has the keyboard's focus, its successor gets it.
 * @template {Element} T @param {T} node @param {...(Child | Child[])} children @returns {T}
 */
export function put(node, ...children) {
  const refocus = keepFocus(node);
  node.replaceChildren();
  fill(node, ...children);
  refocus();
  return node;
}

/**
 * Notes which element within `node` has the focus. Returns a function that focuses it again, or the element that has
 * taken its place.
 * @param {Element} node
 */
function keepFocus(node) {
  const focused = document.activeElement;
  if (!(focused instanceof HTMLElement) || focused === node || !node.contains(focused)) return () => {};
  const identity = identityOf(focused);
  const alike = () => [...node.querySelectorAll(focused.localName)].filter((one) => identityOf(one) === identity);
  const place = alike().indexOf(focused);
  return () => {
    const successor = focused.isConnected ? focused : alike()[place];
    if (successor instanceof HTMLElement) successor.focus({ preventScroll: true });
  };
}

/** Names an element by its purpose and its row: the focus must never move to the same button of another row. @param {Element} one */
const identityOf = (one) =>
  JSON.stringify([
    one.id || (one.getAttribute('aria-label') ?? one.getAttribute('href') ?? one.textContent),
    one.closest('tr')?.firstElementChild?.textContent,
  ]);

const ICONS = {
  overview: 'M3 12h4l3-8 4 16 3-8h4',
  shards: 'M4 4h6.500v6.500H4zM13.500 4H20v6.500h-6.500zM4 13.500h6.500V20H4zM13.500 13.500H20V20h-6.500z',
  keys: 'M7.500 16a4 4 0 1 0 0-8 4 4 0 0 0 0 8zM11.500 12H21v3.500M17 12v2.500',
  indexes: 'M10.500 17a6.500 6.500 0 1 0 0-13 6.500 6.500 0 0 0 0 13zM15.500 15.500 21 21',
  activity: 'M12 3c1 4 5 5.500 5 10a5 5 0 0 1-10 0c0-2 1-3 2-4 .3 1.500 1 2 1.500 2C11 8.500 10.500 6 12 3z',
  members:
    'M12 8a3 3 0 1 0 0-6 3 3 0 0 0 0 6zM5 22a3 3 0 1 0 0-6 3 3 0 0 0 0 6zM19 22a3 3 0 1 0 0-6 3 3 0 0 0 0 6zM12 8v4m0 0-5.500 4.500M12 12l5.500 4.500',
  snapshots: 'M12 7v5l3.500 2M3.500 12a8.500 8.500 0 1 0 2.600-6.100M3 3.500V8h4.500',
  settings:
    'M4 7h9m5 0h2M4 17h2m5 0h9M15.500 9.500a2.500 2.500 0 1 0 0-5 2.500 2.500 0 0 0 0 5zM8.500 19.500a2.500 2.500 0 1 0 0-5 2.500 2.500 0 0 0 0 5z',
  commands: 'M5 7l5 5-5 5M13 17h6',
  clients: 'M3 5h18v11H3zM9 20h6M12 16v4',
  users:
    'M9 11a3.500 3.500 0 1 0 0-7 3.500 3.500 0 0 0 0 7zM2.500 20c0-3.500 3-5.500 6.500-5.500s6.500 2 6.500 5.500M16 4.500a3.500 3.500 0 0 1 0 6.500M18 15c2 .7 3.500 2.500 3.500 5',
  folder: 'M3 6h6l2 2.500h10V19H3z',
  leave: 'M15 4h4v16h-4M10 8l-4 4 4 4M6 12h9',
  mark: 'M12 2.500v18M12 20.500c-4.500 0-7-2.800-7.500-7M12 20.500c4.500 0 7-2.800 7.500-7M7.500 8.500h9',
};

/** @param {string} name */
export function icon(name) {
  const svg = document.createElementNS('http://www.w3.org/2000/svg', 'svg');
  svg.setAttribute('viewBox', '0 0 24 24');
  svg.setAttribute('aria-hidden', 'true');
  const path = document.createElementNS('http://www.w3.org/2000/svg', 'path');
  path.setAttribute('d', ICONS[/** @type {keyof typeof ICONS} */ (name)]);
  svg.appendChild(path);
  return svg;
}

/** @param {string} title @param {...(Child | Child[])} rest what stands beside the title comes in a list first */
export function card(title, ...rest) {
  const beside = Array.isArray(rest[0]) ? /** @type {Child[]} */ (rest.shift()) : [];
  return h('section.card', h('header', h('h2', title), ...beside), ...rest);
}

/**
 * @param {readonly string[]} heads @param {Child[][]} rows @param {string} [none] what is said where there are no rows
 */
export function table(heads, rows, none = 'None.') {
  if (rows.length === 0) return h('p.none', none);
  // On a phone, a table with many columns stacks its cells.
  return h(
    'div.scroll',
    h(
      heads.length > 3 ? 'table.wide' : 'table',
      h(
        'thead',
        h(
          'tr',
          heads.map((head) => h('th', head)),
        ),
      ),
      h(
        'tbody',
        rows.map((row) =>
          h(
            'tr',
            row.map((cell, i) => h('td', { 'data-head': heads[i] ?? '' }, cell)),
          ),
        ),
      ),
    ),
  );
}

/** @param {number} share @param {string} text */
export function meter(share, text) {
  const bar = h('i');
  bar.style.width = `${Math.max(2, share * 100)}%`;
  return h('div.meter', h('span', text), h('div', bar));
}

/** @param {readonly (readonly [label: string, value: string])[]} figures */
export const tiles = (figures) => figures.map(([label, value]) => h('div.tile', h('b', value), h('span', label)));

/**
 * Asks the user to confirm an action that cannot be undone.
 * @param {string} title @param {string} text @param {string} action @returns {Promise<boolean>}
 */
export function confirmed(title, text, action) {
  // The page may refresh behind the dialog.
  const refocus = keepFocus(document.body);
  return new Promise((resolve) => {
    const dialog = h(
      'dialog',
      h('h2', title),
      h('p', text),
      h(
        'div.actions',
        h('button', { onclick: () => dialog.close('') }, 'Cancel'),
        h('button.danger', { id: 'confirm', onclick: () => dialog.close('yes') }, action),
      ),
    );
    dialog.addEventListener('close', () => {
      dialog.remove();
      refocus();
      resolve(dialog.returnValue === 'yes');
    });
    document.body.append(dialog);
    /** @type {HTMLDialogElement} */ (/** @type {unknown} */ (dialog)).showModal();
  });
}

/** Shows a message at the bottom of the page for a few seconds. @param {string} text @param {boolean} [isBad] */
export function toast(text, isBad = false) {
  document.querySelector('.toast')?.remove();
  const note = h(isBad ? 'div.toast.bad' : 'div.toast', { role: 'status' }, text);
  document.body.append(note);
  setTimeout(() => note.remove(), isBad ? 8000 : 3000);
}

/** @param {() => string} text @param {string} [label] */
export function copyButton(text, label = 'Copy') {
  return h(
    'button.small',
    {
      onclick: async (/** @type {Event} */ event) => {
        const button = /** @type {HTMLElement} */ (event.currentTarget);
        try {
          await navigator.clipboard.writeText(text());
          button.textContent = 'Copied';
        } catch {
          // Browsers allow clipboard access only on localhost and over https.
          button.textContent = 'Select and copy it';
        }
        setTimeout(() => (button.textContent = label), 2000);
      },
    },
    label,
  );
}
