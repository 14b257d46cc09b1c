// The members page. Only the leader can change members; on other nodes the page links to the leader's console.
import { fieldsOf, run } from './api.js';
import { card, confirmed, copyButton, h, put, table, toast } from './dom.js';
import { some } from './format.js';
import { filledText, form, submit } from './forms.js';

/** @param {import('./app.js').App} app */
export function members(app) {
  const list = h('div');
  const lead = h('div');
  const adding = h('div');
  let shownFor = '';

  /** @param {import('./api.js').Command} command @param {string} said */
  const change = (command, said) =>
    app.attempt(async () => {
      await run(command, { write: true });
      toast(said);
      await load();
    });

  const load = async () => {
    // The states and the offers depend on who leads, so wait for the first status.
    if (app.status === undefined && app.statusError === undefined) return;
    const all = (await run(['HOLDFAST', 'MEMBERS'])).map(fieldsOf);
    const { status } = app;
    const leads = status?.state === 'leader';
    const last = Math.max(...all.map((/** @type {any} */ one) => Number(one['match-index'])));
    const isPlaced = all.some((/** @type {any} */ one) => one['leader-priority'] !== undefined);
    put(
      list,
      table(
        ['Member', 'Address', ...(isPlaced ? ['Zone', 'Priority'] : []), 'State', 'Behind', 'Sync', ''],
        all.map((/** @type {any} */ one) => {
          const name = String(one.name);
          const isLeader = name === status?.leader;
          const { isUp, isSick, hasData, text } = app.stateOf(one);
          const missing = last - Number(one['match-index']);
          // Only the leader knows the lag. It reports 0 for a member that has not answered yet.
          const behind =
            Number(one['match-index']) <= 0 ? 'unknown' : missing === 0 ? 'nothing' : some(missing, 'entries');
          return [
            h('b', name),
            h('span.mono', `${one.host}:${one['client-port']}`),
            ...(isPlaced ? [String(one['availability-zone'] ?? ''), String(one['leader-priority'] ?? '')] : []),
            h('span.state', h(`i.dot.${isUp && !isSick ? 'good' : 'bad'}`), text),
            behind,
            one['sync-ms'] === undefined ? 'unknown' : `${one['sync-ms']} ms`,
            h(
              'div.actions',
              !app.may('HOLDFAST TRANSFER') || isLeader || !isUp || !hasData || one.role === 'learner'
                ? null
                : h(
                    'button.small',
                    {
                      onclick: async () => {
                        if (
                          await confirmed(
                            `Transfer leadership to ${name}?`,
                            'Writes wait for a moment, and none is lost.',
                            'Transfer',
                          )
                        )
                          await change(['HOLDFAST', 'TRANSFER', name], `${name} is the leader.`);
                      },
                    },
                    'Transfer',
                  ),
              !app.may('HOLDFAST REMOVENODE') || !leads || isLeader
                ? null
                : h(
                    'button.small.danger',
                    {
                      onclick: async () => {
                        if (
                          await confirmed(
                            `Remove ${name}?`,
                            `${name} stops by itself, and its data directory cannot be used again. The cluster ` +
                              'tolerates one failure less until another member is added.',
                            'Remove',
                          )
                        )
                          await change(['HOLDFAST', 'REMOVENODE', name], `${name} was removed.`);
                      },
                    },
                    'Remove',
                  ),
            ),
          ];
        }),
      ),
    );
    // Redraw the forms only when the leader changes, so that typed input is kept.
    const shownNow = `${status?.state} ${status?.leader}`;
    if (shownNow === shownFor) return;
    shownFor = shownNow;
    const leader = status?.members.find((one) => one['name'] === status.leader);
    put(
      lead,
      leads || leader === undefined || !(app.may('HOLDFAST ADDNODE') || app.may('HOLDFAST REMOVENODE'))
        ? null
        : h(
            'p.dim',
            'Members can be changed only on the leader: ',
            h('a', { href: app.consoleOf(leader) }, `open the console of ${leader['name']}`),
            '.',
          ),
    );
    put(adding, leads && app.may('HOLDFAST ADDNODE') ? addForm() : null);
  };

  const addForm = () => {
    const name = h('input', { placeholder: 'n4', 'aria-label': 'Name', autocapitalize: 'none' });
    const address = h('input', { placeholder: '10.0.0.4:16379/6379', 'aria-label': 'Address', autocapitalize: 'none' });
    const next = h('div');
    const add = async () => {
      const added = filledText(name);
      if (!(await change(['HOLDFAST', 'ADDNODE', added, filledText(address)], `${added} was added as a learner.`)))
        return;
      const text = `holdfast init /etc/holdfast.conf --join ${leaderAddress(app)}\nholdfast serve /etc/holdfast.conf`;
      put(
        next,
        h('p', `On the machine of ${added}, with its own configuration:`),
        h('pre', text),
        copyButton(() => text),
      );
    };
    return card(
      'Add a member',
      form(app, 'form.search', add, name, address, submit('button.main', {}, 'Add')),
      h('p.dim', 'Name, then host:peer-port/client-port. It joins as a learner, and votes once it has caught up.'),
      next,
    );
  };

  return { node: h('div.page', h('h1', 'Members'), card('The cluster', list, lead), adding), update: load };
}

/** @param {import('./app.js').App} app */
function leaderAddress({ status }) {
  const leader = status?.members.find((one) => one['name'] === status.leader);
  return `${leader?.['host']}:${leader?.['client-port']}`;
}
