// Only `make conformance` runs this file. It is not named like a test, so that no other command can reach a user's database.

import { setTimeout } from 'node:timers/promises';
import { PROTOCOL_VERSION } from '@meridian/core/protocol/protocol';
import { expect, it, onTestFinished } from 'vitest';
import { describeSharedNodes } from '../shared-nodes.ts';
import { describeStore } from '../store.ts';
import { createDistributed, describeCitus, hasCitus } from './citus.ts';
import { dropSchemas, openIn, prefixOf } from './schemas.ts';

const isCitus = await hasCitus();
let schemas = 0;

async function newSchema() {
  const schema = `${prefixOf(String(process.env.CONFORMANCE_RUN))}${++schemas}`;
  if (isCitus) await createDistributed(schema);
  return schema;
}

async function makeMedium() {
  const schema = await newSchema();
  return { open: () => openIn(schema), dispose: () => dropSchemas((name) => name === schema) };
}

describeStore('the database', makeMedium, { isExclusive: false, propertyRuns: 5 });
describeSharedNodes('the database', makeMedium, (delayMs) => setTimeout(delayMs));
if (isCitus) describeCitus(newSchema);

it('is created and upgraded by two nodes at once', async () => {
  const { open, dispose } = await makeMedium();
  onTestFinished(dispose);
  const stores = await Promise.all([open(), open()]);
  for (const store of stores) onTestFinished(() => store.close());
  await Promise.all(stores.map((store) => store.requireVersion(PROTOCOL_VERSION)));
  expect(stores.filter(({ isNew }) => isNew)).toHaveLength(1);
});
