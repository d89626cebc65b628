import { namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { expect, it } from 'vitest';
import { SILENT_LOG, stub } from '../store/context.testing.ts';
import { onStore } from '../store/store.testing.ts';
import { EarlyWrites } from './early-writes.ts';

it('keeps the early writes for the next start if the node stops while it carries them over', () =>
  onStore(async ({ store, clock, time }) => {
    const start = () =>
      new EarlyWrites(
        stub({
          store,
          clock,
          log: SILENT_LOG,
          bootstrap: { isNeverBootstrapped: true, isBootstrapped: () => true },
          catalog: { hasDefinitionOf: () => false, get: () => ({ id: namespaceIdFor('default', 2) }) },
          peers: { otherStores: () => [['eu-1', []] as const] },
        }),
        stub({}),
      );
    const isKept = () => start().needs(namespaceIdFor('default', 1));
    const stopped = start();
    await stopped.recordWriter();
    stopped.job.run();
    stopped.job.stop();
    await time.sleep(1_000);
    expect(isKept()).toBe(true);

    start().job.run();
    await time.sleep(1_000);
    expect(isKept()).toBe(false);
  }));
