// The console's key browser on one node, which all tests of a file share.
import { afterEach, expect } from 'vitest';
import { sharedCluster } from '../../e2e/lib/cluster.ts';
import type { TestNode } from '../../e2e/lib/node-process.ts';
import { until } from '../../e2e/lib/until.ts';
import { browserMissing } from './browser.ts';
import { consoleOf, ConsoleTab, withConsole } from './console-tab.ts';

export class KeyBrowser extends ConsoleTab {
  readonly #cluster;

  constructor(directives: readonly string[] = []) {
    super();
    this.#cluster = sharedCluster({ nodes: 1, directives, nodeDirectives: withConsole });
    // Without its page, the console does not ask about typed text when the next test leaves it.
    if (browserMissing === undefined) afterEach(() => this.browser.eval("document.querySelector('main')?.remove()"));
  }

  get node(): TestNode {
    return this.#cluster().node(0);
  }

  /** Opens an address as a user from `makeUser`, or else as the default user. */
  async visit(hash: string, { user = '', url = consoleOf(this.node) } = {}): Promise<void> {
    if (user !== '') return this.open(`${url}${hash}`, user);
    await this.browser.go(`${url}${hash}`);
    await this.browser.click('form.login button');
  }

  /** Opens a key of database 0 in edit mode. */
  async edit(key: string, options?: { user?: string; url?: string }): Promise<void> {
    await this.visit(`#keys/0/${encodeURIComponent(key)}`, options);
    await this.browser.click('#edit');
    await this.browser.sees('Done', '#edit');
  }

  /** Clicks a button, and returns the message that this click brings. */
  async answerTo(selector: string, text = ''): Promise<string> {
    await this.browser.eval("document.querySelector('.toast')?.remove()");
    await this.browser.click(selector, text);
    return this.message();
  }

  /** Waits for a message, and for the end of the action. */
  async message(): Promise<string> {
    const text = await until('a message', async () => (await this.texts('.toast'))[0]);
    await this.idle();
    return text;
  }

  async idle(): Promise<void> {
    await until('the action to end', async () => (await this.texts('[aria-busy=true]')).length === 0);
  }

  typedIn(selector: string): Promise<string> {
    return this.browser.eval(`document.querySelector(${JSON.stringify(selector)}).value`);
  }

  /** Presses the mouse on an element. `clickCount` is 2 for the second click of a double click. */
  async mouse(selector: string, clickCount: number): Promise<void> {
    const at = await until(selector, () =>
      this.browser.eval<object>(`(() => {
        const { x, y, width, height } = document.querySelector(${JSON.stringify(selector)}).getBoundingClientRect();
        return { x: x + width / 2, y: y + height / 2 };
      })()`),
    );
    for (const type of ['mousePressed', 'mouseReleased'])
      await this.browser.send('Input.dispatchMouseEvent', { type, button: 'left', clickCount, ...at });
  }

  /** Checks that the page fits a phone, and leaves a picture at both widths. */
  async pictures(name: string): Promise<void> {
    await this.picture(name);
    await this.browser.resize(360, 800);
    try {
      await this.browser.eval("document.querySelector('.value').scrollIntoView()");
      await this.picture(`${name}-phone`);
      const outside = await this.browser.eval<string[]>(`[...document.querySelectorAll('main *')]
        .filter((one) => one.getBoundingClientRect().right > 360).map((one) => one.outerHTML.slice(0, 80))`);
      expect(outside).toEqual([]);
    } finally {
      await this.browser.resize(1280, 900);
    }
  }
}
