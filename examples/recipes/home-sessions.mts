// Accounts and sessions that follow their user: a recipe of docs/guide/recipes.md.
// Start the demo, and run: node examples/recipes/home-sessions.mts

import { MeridianClient } from 'meridian/client';

const endpoints = ['http://127.0.0.1:8001', 'http://127.0.0.1:8002', 'http://127.0.0.1:8003'];
const nearby = new MeridianClient({ endpoints });

await nearby.putNamespace('users', { mode: 'strong', localReads: 'home' });
const users = nearby.withNamespace('users');

async function openSession(user: string): Promise<string> {
  const id = crypto.randomUUID();
  await Promise.all([
    users.put(`session:${id}`, user, { ttlSeconds: 1_800 }),
    users.merge(`account:${user}`, { lastLogIn: Date.now() }, { create: true }), // brings the account here
  ]);
  return id;
}

async function accountOf(id: string): Promise<{ plan?: string } | undefined> {
  const session = await users.get<string>(`session:${id}`);
  if (!session) return undefined;
  if (Date.parse(session.expiresAt ?? '') < Date.now() + 1_500_000) await users.touch(`session:${id}`, 1_800);
  return (await users.get<{ plan?: string }>(`account:${session.value}`))?.value;
}

const session = await openSession('ada');
await users.merge('account:ada', { plan: 'gold' });
console.log((await accountOf(session))?.plan); // gold
await users.delete(`session:${session}`); // log out
console.log(await accountOf(session)); // undefined
