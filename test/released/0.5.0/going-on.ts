import type { MeridianClient } from '@meridian/client';
import { expect } from 'vitest';
import { expectEverywhere, goOnChanging, type LaterTokens } from '../0.4.0/going-on.ts';

export interface NotedTokens extends LaterTokens {
  /** Of the key `draft`, whose title one region changed by a put, and another by a merge. */
  readonly draftContext: string;
}

/** Changes the keys whose writes have notes, before and after the upgrade is finished. Each client talks to another region. */
export async function goOnFromNotes(clients: readonly MeridianClient[], tokens: NotedTokens): Promise<void> {
  const [first, second] = clients as [MeridianClient, MeridianClient];
  await Promise.all([second.increment('wallet', { credit: 1 }), second.merge('draft', { pages: 2 })]);
  // The stores also have the keys of the release before. This finishes the upgrade, if there is one to finish.
  await goOnChanging(clients, tokens);
  const [left] = await Promise.all([
    second.increment('open:from', -1, { namespace: 'bank' }),
    first.increment('wallet', { credit: 1 }),
    first.put('draft', { title: 'd', pages: 1 }, { context: tokens.draftContext }),
    second.merge('reborn', { jam: 1 }),
  ]);
  expect(left).toBe(69);
  await expectEverywhere(clients, 'wallet', { credit: 103, name: 'Ada' });
  await expectEverywhere(clients, 'draft', { title: 'd', pages: 2 });
  await expectEverywhere(clients, 'reborn', { bread: 1, jam: 1 });
}
