// Tenants that each live in one region: a recipe of docs/guide/recipes.md.
// Start the demo, and run: node examples/recipes/tenants.mts

import { MeridianClient, MeridianRequestError } from 'meridian/client';

const endpoints = ['http://127.0.0.1:8001', 'http://127.0.0.1:8002', 'http://127.0.0.1:8003'];
const nearby = new MeridianClient({ endpoints });

function tenant(name: string): { namespace: string } {
  return { namespace: `tenant-${name}` };
}

/** Creates the tenant in this region. Returns false if the name is taken. */
async function signUp(name: string, region: string): Promise<boolean> {
  try {
    await nearby.createNamespace(tenant(name).namespace, { residency: [region] });
    return true;
  } catch (error) {
    if (error instanceof MeridianRequestError && error.code === 'CONDITION_FAILED') return false;
    throw error;
  }
}

/** Moves the tenant to this region. Call it again if it fails. */
async function moveTenant(name: string, region: string): Promise<void> {
  await nearby.namespace(tenant(name).namespace); // fails for an unknown tenant, which the next line would create
  await nearby.putNamespace(tenant(name).namespace, { residency: [region], placement: { [region]: 1 } });
  while ((await nearby.health()).layout.phase !== 'stable') {
    await new Promise((resolve) => setTimeout(resolve, 1_000));
  }
}

await signUp('acme', 'us-east');
await nearby.put('plan', 'gold', tenant('acme'));
console.log(await signUp('acme', 'ap-northeast')); // false

await moveTenant('acme', 'eu-central'); // takes 10 seconds or more
console.log((await nearby.get('plan', tenant('acme')))?.value); // gold
