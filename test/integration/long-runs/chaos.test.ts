// @module-tag ci

import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { type Mix, mixOf } from '../../chaos/mixes.ts';
import { runMix } from '../../chaos/run-mix.ts';
import type { Finding } from '../../histories/finding.ts';

const SEED = 1;

/** One round of `kill`, then one of `ring`, in the same cluster because starts take most of the CPU time. */
const KILL_AND_RING: Mix = {
  name: 'kill and ring',
  description: 'kill a region and restart it, then cut links',
  hasIncrements: true,
  round: async (nemesis) => {
    const wait = (lowMs: number, highMs = lowMs) => sleep(nemesis.random.between(lowMs, highMs));
    for (const name of ['kill', 'ring']) await mixOf(name).round({ ...nemesis, wait });
  },
};

/** `make chaos` runs these tests for longer. */
describe('three regions as real processes, under faults', () => {
  it('give linearizable histories, and correct sessions, sets and counters', async () => {
    // The round takes longer than one second, so it runs once.
    const options = { regions: 3, seconds: 1, seed: SEED, clients: 10, requestsPerSecond: 50 };
    const { checks, counts, faults } = await runMix({ mix: KILL_AND_RING, ...options });
    expect([...checks.values()].flat(), `seed ${SEED}`).toEqual([]);
    expect(faults).toBe(2);
    // On an idle machine about 300.
    expect(counts.ok).toBeGreaterThan(50);
    expect(checks.size).toBeGreaterThan(3);
  });

  it('give violations if clients send no conditions and use level quorum', async () => {
    const options = { regions: 3, seconds: 3, seed: SEED, requestsPerSecond: 100, isRehearsal: true };
    const { checks } = await runMix({ mix: mixOf('calm'), ...options });
    const findings: Finding[] = [...checks.values()].flat();
    expect(findings.length).toBeGreaterThan(0);
  });
});
