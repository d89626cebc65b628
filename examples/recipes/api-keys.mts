// Revocable API keys: a recipe of docs/guide/recipes.md.
// Start the demo, and run: node examples/recipes/api-keys.mts

import { MeridianClient } from 'meridian/client';

const endpoints = ['http://127.0.0.1:8001', 'http://127.0.0.1:8002', 'http://127.0.0.1:8003'];
const nearby = new MeridianClient({ endpoints });

await nearby.putNamespace('api-keys', { mode: 'strong', localReads: 'all' });
const apiKeys = nearby.withNamespace('api-keys');

async function idOf(secret: string): Promise<string> {
  return new Uint8Array(await crypto.subtle.digest('SHA-256', new TextEncoder().encode(secret))).toHex();
}

/** Show the secret once, and keep the id with the owner's account. */
async function issueKey(owner: string): Promise<{ id: string; secret: string }> {
  const secret = crypto.getRandomValues(new Uint8Array(32)).toHex();
  const id = await idOf(secret);
  await apiKeys.create(id, owner);
  return { id, secret };
}

/** `undefined` for an unknown or revoked key. Throws if this region cannot tell. */
async function ownerOf(secret: string): Promise<string | undefined> {
  return (await apiKeys.get<string>(await idOf(secret)))?.value;
}

/** Call it again if it fails. */
async function revokeKey(id: string): Promise<void> {
  await apiKeys.delete(id);
}

const issued = await issueKey('ada');
console.log(await ownerOf(issued.secret)); // ada
await revokeKey(issued.id);
console.log(await ownerOf(issued.secret)); // undefined
