// A session store: a recipe of docs/guide/recipes.md.
// Start the demo, and run: node examples/recipes/session-store.mts

import { MeridianClient } from 'meridian/client';

const endpoints = ['http://127.0.0.1:8001', 'http://127.0.0.1:8002', 'http://127.0.0.1:8003'];
const nearby = new MeridianClient({ endpoints });

interface Session {
  user: string;
  theme?: string | null;
}

async function logIn(user: string): Promise<string> {
  const id = crypto.randomUUID();
  await nearby.put(`session:${id}`, { user }, { ttlSeconds: 1_800 });
  return id;
}

async function sessionOf(id: string): Promise<Session | undefined> {
  await nearby.touch(`session:${id}`, 1_800);
  return (await nearby.get<Session>(`session:${id}`))?.value;
}

/** Fails with KEY_NOT_FOUND if the session has ended. */
async function setTheme(id: string, theme: string | null): Promise<void> {
  await nearby.update<object>(`session:${id}`, (session) => ({ ...session, theme }), {
    merge: 'fields',
    create: false,
  });
}

const id = await logIn('ada');
await setTheme(id, 'dark');
console.log(await sessionOf(id)); // { user: 'ada', theme: 'dark' }
await nearby.delete(`session:${id}`); // log out
console.log(await sessionOf(id)); // undefined
