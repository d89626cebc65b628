// @module-tag release/models

import { afterAll, describe, expect, it } from 'vitest';
import { MutatedProcess } from '../../../../../test/simulation/mutations/mutated-process.ts';
import { everyRead } from './every-read.testing.ts';

describe('a result from the first replies to a read', () => {
  const mutated = new MutatedProcess();
  afterAll(() => mutated.stop());

  it('is chosen, and no older than what was chosen before, in every order of two proposals', () => {
    const { wrong, answered, open } = everyRead(2);
    expect([...wrong]).toEqual([]);
    expect(answered).toBeGreaterThan(1_000);
    expect(open).toBeGreaterThan(1_000);
  });

  it.each(['unchosen-returned', 'absence-unsettled'])('is wrong with the mutation %s', async (mutation) => {
    const module = 'packages/core/src/consensus/paxos/every-read.testing.ts';
    const found = await mutated.call<ReturnType<typeof everyRead>>({ mutation, module, name: 'everyRead', args: [2] });
    expect(found.wrong.size).toBe(1);
  });
});
