// Drives Debian's headless chromium over a pipe, with the DevTools protocol
// (chromedevtools.github.io/devtools-protocol).
import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import type { Readable, Writable } from 'node:stream';
import { PATIENCE_MS, until } from '../../e2e/lib/until.ts';

const program = ['chromium', 'chromium-browser', 'google-chrome'].find(
  (name) => spawnSync(name, ['--version']).status === 0,
);

/** The reason to skip browser tests, or undefined. */
export const browserMissing = program === undefined ? 'chromium is not installed' : undefined;

/** Waits as `until` does. BROWSER_PATIENCE_MS shortens the wait, for a run that is expected to fail. */
export const patiently: typeof until = (what, condition) =>
  until(what, condition, { timeoutMs: Number(process.env['BROWSER_PATIENCE_MS'] ?? PATIENCE_MS) });

const KEY_CODES = { Tab: 9, Enter: 13, Escape: 27, ArrowUp: 38 } as const;

interface Message {
  readonly id?: number;
  readonly method?: string;
  readonly params?: Readonly<Record<string, unknown>>;
  readonly result?: unknown;
  readonly error?: { readonly message: string };
}

export class Browser {
  readonly #process: ChildProcess;
  readonly #profile: string;
  readonly #waiting = new Map<number, { resolve(result: unknown): void; reject(error: Error): void }>();
  #lastId = 0;
  #session: string | undefined;
  /** Exceptions in the page, and violations of its Content-Security-Policy. */
  readonly complaints: string[] = [];

  private constructor() {
    this.#profile = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-browser-'));
    const flags = [
      '--headless',
      '--no-sandbox',
      '--disable-gpu',
      '--disable-dev-shm-usage',
      '--no-first-run',
      '--remote-debugging-pipe',
      `--user-data-dir=${this.#profile}`,
    ];
    this.#process = spawn(program!, [...flags, 'about:blank'], {
      stdio: ['ignore', 'ignore', 'ignore', 'pipe', 'pipe'],
    });
    let rest = '';
    (this.#process.stdio[4] as Readable).setEncoding('utf8').on('data', (chunk: string) => {
      const messages = (rest + chunk).split('\0');
      rest = messages.pop() ?? '';
      for (const text of messages) this.#receive(JSON.parse(text) as Message);
    });
  }

  static async open(width = 1280, height = 900): Promise<Browser> {
    const browser = new Browser();
    const { targetInfos } = (await browser.send('Target.getTargets')) as {
      targetInfos: { targetId: string; type: string }[];
    };
    const targetId =
      targetInfos.find(({ type }) => type === 'page')?.targetId ??
      ((await browser.send('Target.createTarget', { url: 'about:blank' })) as { targetId: string }).targetId;
    browser.#session = (
      (await browser.send('Target.attachToTarget', { targetId, flatten: true })) as { sessionId: string }
    ).sessionId;
    await browser.send('Page.enable');
    await browser.send('Runtime.enable');
    await browser.send('Log.enable');
    await browser.resize(width, height);
    return browser;
  }

  #receive({ id, method, params, result, error }: Message): void {
    const entry = method === 'Log.entryAdded' ? (params?.['entry'] as { level: string; source: string }) : undefined;
    if (method === 'Runtime.exceptionThrown' || (entry?.level === 'error' && entry.source !== 'network'))
      this.complaints.push(JSON.stringify(params));
    if (id === undefined) return;
    const waiting = this.#waiting.get(id);
    this.#waiting.delete(id);
    if (error === undefined) waiting?.resolve(result);
    else waiting?.reject(new Error(error.message));
  }

  /** Sends a command of the DevTools protocol, and returns its result. */
  send(method: string, params: object = {}): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const id = ++this.#lastId;
      this.#waiting.set(id, { resolve, reject });
      (this.#process.stdio[3] as Writable).write(
        `${JSON.stringify({ id, method, params, ...(this.#session === undefined ? {} : { sessionId: this.#session }) })}\0`,
      );
    });
  }

  async resize(width: number, height: number, isDark = false): Promise<void> {
    await this.send('Emulation.setDeviceMetricsOverride', {
      width,
      height,
      deviceScaleFactor: width < 600 ? 2 : 1,
      mobile: width < 600,
    });
    await this.send('Emulation.setEmulatedMedia', {
      features: [{ name: 'prefers-color-scheme', value: isDark ? 'dark' : 'light' }],
    });
  }

  async go(url: string): Promise<void> {
    await this.send('Page.navigate', { url });
    // BROWSER_PATIENCE_MS must not cover the loading: a run that is expected to fail would fail for the wrong reason.
    await until(`${url} to load`, () => this.eval<boolean>("document.readyState === 'complete'"));
  }

  /** Evaluates an expression in the page. */
  async eval<Value>(expression: string): Promise<Value> {
    const { result, exceptionDetails } = (await this.send('Runtime.evaluate', {
      expression,
      awaitPromise: true,
      returnByValue: true,
      userGesture: true,
    })) as {
      result: { value: Value };
      exceptionDetails?: { text: string; exception?: { description?: string } };
    };
    if (exceptionDetails !== undefined)
      throw new Error(exceptionDetails.exception?.description ?? exceptionDetails.text);
    return result.value;
  }

  count(selector: string): Promise<number> {
    return this.eval(`document.querySelectorAll(${JSON.stringify(selector)}).length`);
  }

  /** Waits until the selected elements show this text, and returns all of their text. */
  sees(text: string, selector = 'body'): Promise<string> {
    return patiently(`'${text}' in ${selector}`, async () => {
      const found = await this.eval<string>(
        `[...document.querySelectorAll(${JSON.stringify(selector)})].map((node) => node.innerText).join('\\n')`,
      );
      if (!found.includes(text)) throw new Error(`there is: ${found.slice(0, 1000)}`);
      return found === '' ? ' ' : found;
    });
  }

  /** Waits for a selected element that has this text, and clicks it. */
  async click(selector: string, text = ''): Promise<void> {
    await patiently(`${selector} '${text}' to click`, () =>
      this.eval<boolean>(`(() => {
      const node = [...document.querySelectorAll(${JSON.stringify(selector)})].find((one) => one.innerText.includes(${JSON.stringify(text)}) && !one.disabled);
      node?.click();
      return node !== undefined;
    })()`),
    );
  }

  async type(selector: string, text: string): Promise<void> {
    await patiently(`${selector} to type into`, () =>
      this.eval<boolean>(`(() => {
      const node = document.querySelector(${JSON.stringify(selector)});
      if (node === null) return false;
      node.value = ${JSON.stringify(text)};
      node.dispatchEvent(new Event('input', { bubbles: true }));
      node.dispatchEvent(new Event('change', { bubbles: true }));
      return true;
    })()`),
    );
  }

  /** Presses a key as a user does, so that the browser itself moves the focus or activates an element. */
  async press(key: keyof typeof KEY_CODES): Promise<void> {
    const event = { key, windowsVirtualKeyCode: KEY_CODES[key], ...(key === 'Enter' ? { text: '\r' } : {}) };
    for (const type of ['keyDown', 'keyUp']) await this.send('Input.dispatchKeyEvent', { type, ...event });
  }

  /** Saves a screenshot. */
  async picture(file: string): Promise<void> {
    const { data } = (await this.send('Page.captureScreenshot', { format: 'png', captureBeyondViewport: false })) as {
      data: string;
    };
    fs.writeFileSync(file, Buffer.from(data, 'base64'));
  }

  async close(): Promise<void> {
    const ended = new Promise((resolve) => this.#process.once('exit', resolve));
    // Close the browser instead of killing it, which would leave child processes writing to the profile.
    this.#session = undefined;
    void this.send('Browser.close');
    await ended;
    fs.rmSync(this.#profile, { recursive: true, force: true, maxRetries: 50, retryDelay: 100 });
  }
}
