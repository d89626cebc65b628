import { expect, it, vi } from 'vitest';
import { storedKey, stub } from '../../../store/context.testing.ts';
import { ATTEMPT, CLEAN, WITH_COMMIT_MARKER, WITH_INTENT } from '../../transactions/markers.testing.ts';
import type { OperationCall } from '../proposing/operation-run.ts';
import { AttemptDecider } from './decisions.ts';
import type { IntentProposer } from './intent-proposer.ts';
import { StatusCache } from './status-cache.ts';

it.each([
  ['committed', 'all keys have its intent', WITH_INTENT, WITH_INTENT],
  ['dropped', 'one key lacks its intent', WITH_INTENT, CLEAN],
  ['committed', 'one commit marker is left of it', CLEAN, WITH_COMMIT_MARKER],
])('decides that an attempt is %s if %s', async (status, _when, first, second) => {
  const fenceAndRead = vi.fn().mockResolvedValueOnce(first).mockResolvedValueOnce(second);
  const decisions = new AttemptDecider(stub<IntentProposer>({ fenceAndRead }), new StatusCache());
  expect(await decisions.decide(ATTEMPT, { key: storedKey('a') } as OperationCall)).toBe(status);
});
