// A browser that the console's tests of one file share, and the steps that most of them begin with.
import path from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, expect } from 'vitest';
import { HTTP_PORT_OFFSET } from '../../../src/cli/embedded/free-ports.ts';
import type { TestNode } from '../../e2e/lib/node-process.ts';
import { Browser, browserMissing } from './browser.ts';

export const PASSWORD = 'secret';

export const withConsole = (_: unknown, port: number): string[] => ['--http-port', String(port + HTTP_PORT_OFFSET)];
export const httpPortOf = (node: TestNode): number => node.port + HTTP_PORT_OFFSET;
export const consoleOf = (node: TestNode): string => `http://127.0.0.1:${httpPortOf(node)}/`;

/** Makes a user anew, with PASSWORD. */
export const makeUser = (node: TestNode, name: string, rules = '+@all ~* &*'): Promise<unknown> =>
  node.ask('ACL', 'SETUSER', name, 'reset', 'on', `>${PASSWORD}`, ...rules.split(' '));

export class ConsoleTab {
  #browser: Browser | undefined;

  /** Each test begins logged out on an empty page, and fails if the page has thrown. */
  constructor() {
    beforeAll(async () => {
      if (browserMissing === undefined) this.#browser = await Browser.open();
    });
    beforeEach(async (context) => {
      context.skip(browserMissing !== undefined, browserMissing);
      await this.browser.go('about:blank');
      await this.browser.send('Network.clearBrowserCookies');
      await this.browser.resize(1280, 900);
    });
    afterEach(() => expect(this.#browser?.complaints.splice(0) ?? []).toEqual([]));
    afterAll(() => this.#browser?.close());
  }

  get browser(): Browser {
    if (this.#browser === undefined) throw new Error('the browser is there while tests run');
    return this.#browser;
  }

  async open(url: string, user: string): Promise<void> {
    await this.browser.go(url);
    await this.logIn(user);
  }

  async logIn(user: string): Promise<void> {
    await this.browser.type('input[name=user]', user);
    await this.browser.type('input[name=password]', PASSWORD);
    await this.browser.click('form.login button');
    await this.browser.sees(user, '.who');
  }

  /** Runs a line on the page Commands. */
  async run(line: string): Promise<void> {
    await this.browser.type('#command', line);
    await this.browser.click('#run');
  }

  /** Returns the texts of the selected elements that are visible. */
  texts(selector: string): Promise<string[]> {
    return this.browser.eval(
      `[...document.querySelectorAll(${JSON.stringify(selector)})].filter((one) => one.checkVisibility()).map((one) => one.innerText)`,
    );
  }

  /** Leaves a picture in the folder PICTURES, if that is set. */
  async picture(name: string): Promise<void> {
    const dir = process.env['PICTURES'];
    if (dir !== undefined) await this.browser.picture(path.join(dir, `${name}.png`));
  }
}
