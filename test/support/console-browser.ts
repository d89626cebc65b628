import { type Browser, type BrowserContextOptions, chromium, type Locator, type Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect } from 'vitest';
import { requireSystemPackage } from './system-packages.ts';

const TIMEOUT_MS = 300_000;

interface ConsoleBrowser {
  /** Opens the console of the node at `url`. */
  readonly open: (url: string, options?: BrowserContextOptions) => Promise<Page>;
  /** Opens a key by its URL. */
  readonly openKey: (url: string, key: string, namespace?: string) => Promise<Page>;
}

/**
 * Runs Chromium for the tests of a file. A test fails if its page throws, breaks its security policy, asks another
 * server, or opens a dialog that `answerDialog` does not expect. During a network partition, and just after it, a page
 * asks other nodes. Files that cut links give their URLs in `otherNodes`.
 */
export function useChromium(otherNodes: () => readonly string[] = () => []): ConsoleBrowser {
  let browser: Browser;
  const faults: string[] = [];
  beforeAll(async () => {
    requireSystemPackage('chromium');
    // Chromium has no sandbox for root.
    browser = await chromium.launch({ executablePath: '/usr/bin/chromium', args: ['--no-sandbox'] });
  });
  afterAll(() => browser?.close());
  afterEach(async () => {
    for (const context of browser.contexts()) await context.close();
    expect(faults.splice(0)).toEqual([]);
  });
  const open = async (url: string, options: BrowserContextOptions = {}): Promise<Page> => {
    const context = await browser.newContext(options);
    context.setDefaultTimeout(TIMEOUT_MS);
    const page = await context.newPage();
    page.on('pageerror', ({ message }) => faults.push(message));
    page.on('dialog', (dialog) => {
      if (pagesExpectingDialog.delete(page)) return;
      faults.push(`dialog: ${dialog.message()}`);
      void dialog.dismiss();
    });
    page.on('console', (line) => {
      if (/Content Security Policy|Trusted/i.test(line.text())) faults.push(line.text());
    });
    page.on('request', (request) => {
      const { origin, protocol } = new URL(request.url());
      if (protocol.startsWith('http') && origin !== url && !otherNodes().includes(origin))
        faults.push(`foreign request: ${request.url()}`);
    });
    await page.goto(`${url}/console/`);
    return page;
  };
  const openKey = async (url: string, key: string, namespace = 'default'): Promise<Page> => {
    const page = await open(url);
    await page.goto(`${url}/console/#Keys?${new URLSearchParams({ namespace, key }).toString()}`);
    return page;
  };
  return { open, openKey };
}

const pagesExpectingDialog = new WeakSet<Page>();

/** Runs an action that must open a dialog, and answers it. */
export async function answerDialog(
  page: Page,
  answer: 'accept' | 'dismiss',
  act: () => Promise<unknown>,
): Promise<void> {
  pagesExpectingDialog.add(page);
  await Promise.all([page.waitForEvent('dialog').then((dialog) => dialog[answer]()), act()]);
}

export function button(page: Page, name: string | RegExp): Locator {
  return page.getByRole('button', { name, exact: true });
}

export function link(page: Page, name: string): Locator {
  return page.getByRole('link', { name, exact: true });
}
