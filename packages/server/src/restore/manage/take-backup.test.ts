import { expect, it } from 'vitest';
import { stub } from '../../node/store/context.testing.ts';
import { observerOf } from '../segments.testing.ts';
import { type BackupCluster, takeBackup } from './take-backup.ts';

it('waits for the slowest copy to its target, and for none to another target', async () => {
  let nowMs = 0;
  const status = async () => ({
    missing: [],
    targets: [],
    stores: [
      { store: 'us', target: 'main', state: 'done' },
      { store: 'eu', target: 'main', state: nowMs < 5_000 ? 'running' : 'done' },
      { store: 'eu', target: 'other', state: nowMs < 60_000 ? 'running' : 'done' },
    ],
  });
  const time = {
    monotonicMs: () => nowMs,
    pause: async (ms: number) => {
      nowMs += ms;
    },
  };
  const { stores } = await takeBackup('main', stub<BackupCluster>({ start: status, status }), time, observerOf());
  expect(stores).toMatchObject([{ state: 'done' }, { state: 'done' }]);
});
