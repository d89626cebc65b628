import { type BusyKey, type MachineFigures, MeridianClient, type Schema } from '@meridian/client';
import { expect } from 'vitest';

const Count: Schema<number, number> = {
  '~standard': {
    validate: (value) => (typeof value === 'number' ? { value } : { issues: [{ message: 'no number' }] }),
  },
};

/** What was new in this release, with the types written out, as in the programs of the releases before. */
export const CLIENT_PROGRAM: Readonly<Record<string, (endpoint: string) => Promise<void>>> = {
  'checks values by a schema, and goes on from the context of a write': async (endpoint) => {
    const client = new MeridianClient({ endpoint });
    const context: string = (await client.put('checked', 'one')).context;
    await expect(client.get('checked', { schema: Count })).rejects.toMatchObject({ code: 'SCHEMA_MISMATCH' });
    await client.put('checked', 1, { context, schema: Count });
    await expect(client.put('checked', 2, { context, overlap: 'refuse' })).rejects.toMatchObject({
      code: 'CONDITION_FAILED',
    });
    const count: number | undefined = (await client.get('checked', { schema: Count }))?.value;
    expect(count).toBe(1);
  },

  'asks a node for its busiest keys and its clock': async (endpoint) => {
    const client = new MeridianClient({ endpoint });
    const keys: readonly BusyKey[] = await client.busiestKeys();
    const { clockMs }: MachineFigures = await client.machine();
    expect([keys, clockMs]).toEqual([expect.any(Array), expect.any(Number)]);
  },
};
