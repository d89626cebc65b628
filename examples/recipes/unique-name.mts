// A user with a unique name: a recipe of docs/guide/recipes.md.
// Start the demo, and run: node examples/recipes/unique-name.mts

import { MeridianClient } from 'meridian/client';

const endpoints = ['http://127.0.0.1:8001', 'http://127.0.0.1:8002', 'http://127.0.0.1:8003'];
const nearby = new MeridianClient({ endpoints });
await nearby.putNamespace('exact', { mode: 'strong' });
const exact = nearby.withNamespace('exact');

/** Whether the name is now this user's. */
function setName(userId: string, name: string): Promise<boolean> {
  return exact.transaction(async (tx) => {
    const [user, owner] = await Promise.all([
      tx.get<{ name: string }>(`user:${userId}`),
      tx.get<string>(`name:${name}`),
    ]);
    if (owner !== undefined) return owner === userId;
    if (user) tx.delete(`name:${user.name}`);
    tx.put(`name:${name}`, userId);
    tx.merge(`user:${userId}`, { name }, { create: true });
    return true;
  });
}

console.log(await setName('1', 'ada')); // true
console.log(await setName('2', 'ada')); // false: it is taken
await setName('1', 'countess');
console.log(await setName('2', 'ada')); // true: it is free again
