import { expect, it, vi } from 'vitest';
import { mounted } from './hooks.testing.ts';
import { useConsoleLocation } from './use-console-location.ts';

it('follows the URL, and adds to the history unless it is told to replace', async () => {
  const [location, replaceState, events] = [{ hash: '#Keys' }, vi.fn(), new EventTarget()];
  vi.stubGlobal('location', location).stubGlobal('history', { replaceState });
  for (const name of ['addEventListener', 'removeEventListener'] as const)
    vi.stubGlobal(name, events[name].bind(events));
  const { after } = mounted(useConsoleLocation);
  const [first, go] = await after(0);
  go({ view: 'Backups' });
  go({ prefix: 'a' }, 'replace');
  expect([first, (await after(0))[0]]).toEqual([{ view: 'Keys' }, { prefix: 'a' }]);
  expect([location.hash, replaceState.mock.calls]).toEqual(['#Backups', [[null, '', '#?prefix=a']]]);
  events.dispatchEvent(new Event('hashchange'));
  expect((await after(0))[0]).toEqual({ view: 'Backups' });
});
