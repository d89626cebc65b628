// Drives Debian's Firefox over WebDriver BiDi. Playwright cannot, because it needs commands that Firefox ESR 140 lacks.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { eventually } from './eventually.ts';
import { requireSystemPackage } from './system-packages.ts';

/** Firefox's one tab. Elements are given as XPath expressions. */
export interface Firefox {
  /** The page's uncaught errors. */
  readonly errors: readonly string[];
  goto(url: string): Promise<void>;
  /** Waits until an element exists. */
  waitFor(path: string): Promise<void>;
  /** Waits for an element, and clicks its centre with the mouse. */
  click(path: string, count?: number): Promise<void>;
  /** Presses one key per character. */
  type(text: string): Promise<void>;
  stop(): Promise<void>;
}

interface Message {
  readonly id?: number;
  readonly type: 'success' | 'error' | 'event';
  readonly result?: unknown;
  readonly message?: string;
  readonly params?: { readonly type: string; readonly text: string };
}

export async function startFirefox(): Promise<Firefox> {
  requireSystemPackage('firefox-esr');
  const profile = mkdtempSync(join(tmpdir(), 'meridian-firefox-'));
  // Keeps Firefox from contacting Mozilla's services. Tests use IP addresses.
  writeFileSync(join(profile, 'user.js'), 'user_pref("network.dns.disabled", true);\n');
  const args = ['--headless', '--remote-debugging-port=0', '--profile', profile];
  const child = spawn('firefox-esr', args, { stdio: 'ignore', env: { ...process.env, HOME: profile } });
  const exited = once(child, 'exit');
  const kill = (): void => void child.kill('SIGKILL');
  process.once('exit', kill);
  const readPort = async (): Promise<number> =>
    (JSON.parse(readFileSync(join(profile, 'WebDriverBiDiServer.json'), 'utf8')) as { ws_port: number }).ws_port;
  const errors: string[] = [];
  const send = await connect(await eventually(readPort, { what: 'the port of Firefox' }), errors);
  await send('session.new', { capabilities: {} });
  await send('session.subscribe', { events: ['log.entryAdded'] });
  const { context } = await send<{ context: string }>('browsingContext.create', { type: 'tab' });
  const find = (path: string): Promise<object> =>
    eventually(
      async () => {
        const locator = { type: 'xpath', value: path };
        return (await send<{ nodes: object[] }>('browsingContext.locateNodes', { context, locator })).nodes[0];
      },
      { what: `${path} in Firefox` },
    );
  const perform = async (type: 'pointer' | 'key', actions: readonly object[]): Promise<void> =>
    void (await send('input.performActions', { context, actions: [{ type, id: type, actions }] }));
  return {
    errors,
    goto: async (url) => void (await send('browsingContext.navigate', { context, url, wait: 'complete' })),
    waitFor: async (path) => void (await find(path)),
    click: async (path, count = 1) => {
      const move = { type: 'pointerMove', x: 0, y: 0, origin: { type: 'element', element: await find(path) } };
      const press = ['pointerDown', 'pointerUp'].map((type) => ({ type, button: 0 }));
      await perform('pointer', [move, ...Array.from({ length: count }, () => press).flat()]);
    },
    type: (text) =>
      perform(
        'key',
        Array.from(text).flatMap((value) => ['keyDown', 'keyUp'].map((type) => ({ type, value }))),
      ),
    stop: async () => {
      process.off('exit', kill);
      kill();
      await exited;
      rmSync(profile, { recursive: true, force: true, maxRetries: 5 });
    },
  };
}

/** Returns a function that sends a command, and waits for its result. */
async function connect(port: number, errors: string[]) {
  const socket = new WebSocket(`ws://127.0.0.1:${port}/session`);
  await once(socket, 'open');
  const waiting = new Map<number | undefined, (message: Message) => void>();
  socket.addEventListener('message', ({ data }) => {
    const message = JSON.parse(data as string) as Message;
    if (message.params?.type === 'javascript') errors.push(message.params.text);
    waiting.get(message.id)?.(message);
  });
  return async <Result>(method: string, params: object): Promise<Result> => {
    const id = waiting.size;
    socket.send(JSON.stringify({ id, method, params }));
    const { type, result, message } = await new Promise<Message>((resolve) => waiting.set(id, resolve));
    if (type === 'error') throw new Error(`${method}: ${message}`);
    return result as Result;
  };
}
