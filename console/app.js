// The console's frame: navigation, the user's rights, and whether the node still answers. Each page is a function that
// returns its element and an update that runs every two seconds.
import { ask, bindTo, errorOf, fieldsOf, Forbidden, infoOf, LoggedOut, Refused, runAll, Unreachable } from './api.js';
import { h, icon, put, toast } from './dom.js';
import { some, span } from './format.js';
import { activity } from './activity.js';
import { clients } from './clients.js';
import { commands } from './commands.js';
import { indexes } from './indexes.js';
import { keys } from './keys.js';
import { endLogin, logIn, logOut } from './login.js';
import { members } from './members.js';
import { overview } from './overview.js';
import { Poll } from './refresh.js';
import { roleTitle, shardNote, standbyNote } from './scope.js';
import { settings } from './settings.js';
import { inService } from './shard-facts.js';
import { shards } from './shards.js';
import { snapshots } from './snapshots.js';
import { users } from './users.js';

const EVERY_MS = 2000;
/** Interval of the question whether the node answers at all. */
const HEARTBEAT_MS = 1000;
const OVERDUE_CHECK_MS = 200;
/** Interval for retrying a forbidden request. It is long, because each refusal adds an entry to ACL LOG. */
const REFUSED_EVERY_MS = 60_000;
/** Sections of INFO that the pages need. */
const SECTIONS = ['server', 'persistence', 'replication', 'memory', 'tier', 'raft', 'following'];

/**
 * `denied` has the full names of the commands that the user can run on no key here, such as config|set.
 * `mayWriteAny` says that some other command is a write. `shard` is empty without shards. `role` is INFO's follow_role,
 * and `primary` the address that takes the writes.
 * @typedef {{ login: string, user: string, denied: string[], mayWriteAny: boolean, node: string,
 * httpPortOffset: number, historyIsNotKept: string, shard: string, role: string, primary?: string }} Who
 */
/**
 * @typedef {{ node: string, state: string, leader: string, cluster: string, term: number, members: Record<string,
 * any>[] }} Status
 */
/** As in src/base/alert.ts. @typedef {{ name: string, severity: string, text: string, advice: string }} Alert */
/**
 * `follow` shows another address of the same page; without it, the page is made anew. `mayLeave` asks the user before
 * typed text is dropped.
 * @typedef {{ node: HTMLElement, update?: () => Promise<void> | void, close?: () => void, follow?: () => void,
 * mayLeave?: () => Promise<boolean> }} Page
 */

/**
 * Each page's title and function, and the commands without which it has nothing to show.
 * @type {Record<string, [title: string, make: (app: App) => Page, ...needs: string[]]>}
 */
const PAGES = {
  overview: ['Overview', overview],
  shards: ['Shards', shards, 'HOLDFAST SHARDS'],
  keys: ['Keys', keys],
  indexes: ['Indexes', indexes, 'FT._LIST'],
  commands: ['Commands', commands],
  activity: ['Hot & slow', activity],
  clients: ['Clients', clients, 'CLIENT LIST'],
  users: ['Users', users, 'ACL USERS', 'ACL GETUSER'],
  members: ['Members', members, 'HOLDFAST MEMBERS'],
  snapshots: ['Snapshots', snapshots, 'HOLDFAST SNAPSHOTS'],
  settings: ['Settings', settings, 'CONFIG GET'],
};

/** Returns the text for an exception, and ends the login if the node has. @param {unknown} error */
function explain(error) {
  if (error instanceof LoggedOut) endLogin(error.message);
  return [LoggedOut, Refused, Unreachable].some((kind) => error instanceof kind)
    ? /** @type {Error} */ (error).message
    : String(error);
}

/** The page that is open. A note above it says why its last update failed. */
class OpenPage {
  note = h('p.dim.note', { role: 'status' });
  #isUpdating = false;
  #forbiddenUntilMs = 0;

  /** @param {string} id @param {Page} page */
  constructor(id, page) {
    this.id = id;
    this.page = page;
  }

  async update() {
    if (this.#isUpdating || Date.now() < this.#forbiddenUntilMs) return;
    this.#isUpdating = true;
    try {
      await this.page.update?.();
      put(this.note);
    } catch (error) {
      if (error instanceof Forbidden) this.#forbiddenUntilMs = Date.now() + REFUSED_EVERY_MS;
      const text = explain(error);
      put(this.note, error instanceof Forbidden ? text : h('span.fault', `This page is not current. ${text}`));
    } finally {
      this.#isUpdating = false;
    }
  }
}

export class App {
  /** @type {Status | undefined} */
  status;
  /** @type {string | undefined} why there is none */
  statusError;
  /** @type {Record<string, string>} some sections of INFO */
  info = {};
  /** @type {import('./shard-facts.js').Report[]} the reports of all shards, sorted by name */
  shards = [];
  /** @type {string | undefined} why a shard has none */
  shardsError;
  /** @type {(Alert & { kind: 'bad' | 'warn' })[]} of the whole cluster, the worst first */
  alerts = [];
  /** @type {OpenPage | undefined} */
  #shown;
  #nav = h('nav');
  #main = h('main');
  #banner = h('div.banner', { hidden: true, role: 'alert' });
  #logoutFault = h('div.banner', { hidden: true, role: 'alert', id: 'logout-fault' });
  #health = h('div.health');
  #standby = h('div.standby', { role: 'note' });
  #scope = h('div.scope', { role: 'note' });
  /** The heartbeat runs no command. The status does, so it may wait behind the user's own. */
  #heartbeat = new Poll();
  #statusPoll = new Poll();
  /** The headline of the banner; empty while all is current. */
  #overdueText = '';

  /** @param {Who} who */
  constructor(who) {
    this.who = who;
  }

  /** False on a standby, whose pages offer no writes. */
  get mayWrite() {
    return this.who.role === 'primary';
  }

  /** Returns true if the user may run all these commands here, at least on some key. @param {...string} names as 'CONFIG SET' */
  may(...names) {
    return names.every((name) => !this.who.denied.includes(name.toLowerCase().replace(' ', '|')));
  }

  get #pages() {
    return new Map(Object.entries(PAGES).filter(([id]) => id !== 'shards' || this.who.shard !== ''));
  }

  /** The id of the page that the address names. */
  get #addressed() {
    const name = location.hash.slice(1).split('/')[0] ?? '';
    return this.#pages.has(name) ? name : 'overview';
  }

  /** The node's name as its log has it. */
  get #fullName() {
    return this.who.shard === '' ? this.who.node : `${this.who.shard}/${this.who.node}`;
  }

  start() {
    bindTo(this.who.login);
    const leave = h(
      'button.leave',
      { title: 'Log out', 'aria-label': 'Log out', onclick: () => void this.#logOut() },
      icon('leave'),
    );
    put(
      document.body,
      h(
        'aside',
        h('a.brand', { href: '#overview' }, icon('mark'), h('b', 'Holdfast')),
        this.#nav,
        h('div.who', h('span', h('b', this.who.user), h('small', `on ${this.#fullName}`)), leave),
      ),
      h(
        'div.body',
        h('div.top', this.#health),
        this.#logoutFault,
        this.#banner,
        this.#standby,
        this.#scope,
        this.#main,
      ),
    );
    addEventListener('hashchange', ({ oldURL }) => void this.#navigate(oldURL));
    this.#open();
    void this.#heartbeat.run(HEARTBEAT_MS, () => this.#quietly(() => this.#askWho()));
    void this.#statusPoll.run(EVERY_MS, () => this.#quietly(() => this.#check()));
    setInterval(() => this.#showOverdue(), OVERDUE_CHECK_MS);
  }

  async #logOut() {
    if (!(await this.#mayLeave())) return;
    try {
      await logOut();
    } catch (error) {
      const why = error instanceof Unreachable ? `${this.who.node} did not answer.` : explain(error);
      this.#logoutFault.hidden = false;
      put(this.#logoutFault, h('b', 'The logout failed.'), h('span', `${why} You may still be logged in: try again.`));
    }
  }

  async #mayLeave() {
    return (await this.#shown?.page.mayLeave?.()) ?? true;
  }

  /** @param {string} oldAddress */
  async #navigate(oldAddress) {
    const shown = this.#shown;
    if (shown?.id === this.#addressed && shown.page.follow !== undefined) shown.page.follow();
    else if (await this.#mayLeave()) this.#open();
    else history.pushState(null, '', oldAddress);
  }

  #open() {
    const id = this.#addressed;
    this.#shown?.page.close?.();
    const shown = new OpenPage(id, PAGES[id][1](this));
    this.#shown = shown;
    put(
      this.#nav,
      [...this.#pages]
        .filter(([, [, , ...needs]]) => this.may(...needs))
        .map(([to, [title]]) =>
          h('a', { href: `#${to}`, id: `to-${to}`, 'aria-current': to === id && 'page' }, icon(to), h('span', title)),
        ),
    );
    this.#showScope();
    put(this.#main, shown.note, shown.page.node);
    scrollTo(0, 0);
    void shown.update();
  }

  #showScope() {
    const role = roleTitle(this.who);
    document.title = `${this.#fullName}${role === undefined ? '' : ` (${role.toLowerCase()})`} – Holdfast`;
    put(this.#standby, standbyNote(this));
    put(this.#scope, shardNote(this, this.#shown?.id ?? ''));
  }

  /** Runs an action, and shows its error if it fails. Returns false on failure. @param {() => unknown} what */
  async attempt(what) {
    try {
      await what();
      return true;
    } catch (error) {
      toast(explain(error), true);
      return false;
    }
  }

  /** Runs a poll's request. The banner tells of a missing answer, so that needs no toast. @param {() => Promise<void>} what */
  async #quietly(what) {
    try {
      await what();
      return true;
    } catch (error) {
      if (!(error instanceof Unreachable)) toast(explain(error), true);
      return false;
    }
  }

  /** Follows a switchover, and changes of the user's rights. It needs no permission. */
  async #askWho() {
    const who = await ask('who');
    if (who.user === undefined) throw new LoggedOut();
    const offersChange = who.role !== this.who.role || String(who.denied) !== String(this.who.denied);
    this.who = who;
    if (offersChange) void this.#mayLeave().then((may) => may && this.#open());
  }

  async #check() {
    if (this.who.shard !== '') await this.#askShards();
    await this.#askStatus();
    this.#showHealth();
    this.#showScope();
    void this.#shown?.update();
  }

  /**
   * Runs a poll's commands. Those that the user may not run are not sent, since each refusal adds an entry to ACL LOG.
   * @param {string[]} needs @param {import('./api.js').Command[]} commands
   */
  async #runIfAllowed(needs, commands) {
    const denied = needs.find((name) => !this.may(name));
    return denied === undefined ? runAll(commands) : commands.map(() => ({ error: `NOPERM ${denied}` }));
  }

  async #askShards() {
    const [reply] = await this.#runIfAllowed(['HOLDFAST SHARDS'], [['HOLDFAST', 'SHARDS']]);
    this.shardsError = errorOf(reply);
    /** @type {import('./shard-facts.js').Report[]} */
    const reports = this.shardsError === undefined ? JSON.parse(reply) : [];
    reports.sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }));
    this.shards = reports;
  }

  async #askStatus() {
    const [status, info] = await this.#runIfAllowed(
      ['HOLDFAST STATUS', 'INFO'],
      [
        ['HOLDFAST', 'STATUS'],
        ['INFO', ...SECTIONS],
      ],
    );
    this.statusError = errorOf(status) ?? errorOf(info);
    if (this.statusError !== undefined) {
      [this.status, this.info, this.alerts] = [undefined, {}, []];
      return;
    }
    const { members: list, ...fields } = fieldsOf(status);
    this.status = /** @type {Status} */ (/** @type {unknown} */ ({ ...fields, members: list.map(fieldsOf) }));
    this.info = infoOf(info);
    /** @type {Alert[]} */
    const alerts = await ask('alerts');
    this.alerts = alerts.map((alert) => ({ ...alert, kind: alert.severity === 'critical' ? 'bad' : 'warn' }));
  }

  #showHealth() {
    if (this.status === undefined) {
      put(this.#health, h('span.dim', `Logged in to ${this.#fullName}`));
      return;
    }
    const [worst, ...others] = this.alerts;
    const { kind, text } = worst ?? { kind: 'good', text: this.#healthyText(this.status) };
    put(
      this.#health,
      h(`i.dot.${kind}`),
      h('span', text),
      others.length === 0 ? null : h('a', { href: '#overview', id: 'more-alerts' }, `and ${others.length} more`),
    );
  }

  /** @param {Status} status */
  #healthyText({ members, leader }) {
    if (this.who.shard === '') return members.length === 1 ? 'Healthy' : `Healthy, ${leader} leads`;
    if (this.shards.length === 0) return `Shard ${this.who.shard} is healthy`;
    const isMoving = this.shards.some(({ moves = [] }) => moves.length > 0);
    return `Healthy, ${some(inService(this.shards).length, 'shards')}${isMoving ? ', slots are moving' : ''}`;
  }

  /** Returns a member's state, as far as this node knows it. @param {Record<string, any>} member */
  stateOf(member) {
    const isUp = member['name'] === this.status?.node || Number(member['connected']) === 1;
    const catchesUp = member['role'] === 'learner' || member['role'] === 'rejoining';
    const hasData = Number(member['data']) !== 0;
    const leads = member['name'] === this.status?.leader;
    const role = leads ? 'leads' : catchesUp ? 'catching up' : hasData ? 'follows' : 'witness';
    const trouble = String(member['trouble'] ?? 'none');
    const isSick = trouble !== 'none';
    const text = !isUp ? 'does not answer' : isSick ? `${role}, ${trouble.replace('-', ' ')}` : role;
    return { isUp, isSick, hasData, text };
  }

  /**
   * Returns the URL of a member's console, assuming the same port offset as on this node.
   * @param {Record<string, any>} member @param {string} [hash]
   */
  consoleOf(member, hash = location.hash) {
    const host = String(member['host']);
    return `${location.protocol}//${host.includes(':') ? `[${host}]` : host}:${Number(member['client-port']) + this.who.httpPortOffset}/${hash}`;
  }

  /** @param {import('./shard-facts.js').Member} member @param {string} [hash] */
  consoleOfShardMember({ host, plainPort, tlsPort }, hash) {
    // A loopback address in a report means the machine that the browser has reached.
    const seen = /^(127\.|::1$|localhost$)/.test(host) ? location.hostname.replace(/^\[|\]$/g, '') : host;
    return this.consoleOf({ host: seen, 'client-port': plainPort || tlsPort }, hash);
  }

  /** Returns the URL of the console of a shard's leader. @param {import('./shard-facts.js').Report} report @param {string} hash */
  consoleOfShard({ members, leader }, hash) {
    return this.consoleOfShardMember(members.find(({ id }) => id === leader) ?? members[0], hash);
  }

  /** Replaces the health by a banner while an answer is overdue. */
  #showOverdue() {
    const [silent, slow] = [this.#heartbeat.overdueSeconds, this.#statusPoll.overdueSeconds];
    const what = silent > 0 ? 'has not answered' : 'has not reported its state';
    const text = silent + slow === 0 ? '' : `${this.who.node} ${what} for ${span(silent || slow)}.`;
    if (text === this.#overdueText) return;
    this.#overdueText = text;
    document.body.classList.toggle('lost', text !== '');
    this.#banner.hidden = text === '';
    const others = (this.status?.members ?? []).filter(
      (member) => member['name'] !== this.who.node && this.stateOf(member).hasData,
    );
    const advice = others.length === 0 ? 'This page resumes when the node is back.' : 'Continue at ';
    put(
      this.#banner,
      text !== '' && [
        h('b', text),
        h('span', `The data shown are stale. ${advice}`),
        ...others.map((member) => h('a.button', { href: this.consoleOf(member) }, member['name'])),
      ],
    );
  }
}

void logIn().then((who) => new App(who).start());
