import { expect, it, vi } from 'vitest';
import { Liveness } from './liveness.ts';

it.each([
  [false, 1],
  [true, 0],
])('a node with an overdue request has sent something else: %s. It is reported %i time(s)', (wasHeard, count) => {
  const [liveness, onSilent] = [new Liveness(), vi.fn()];
  liveness.addUnresponsiveListener(onSilent);
  const { responseCount } = liveness;
  if (wasHeard) liveness.recordResponse();
  liveness.suspectIfSilentSince(responseCount);
  liveness.onOtherNodeResponded();
  liveness.onOtherNodeResponded();
  expect(onSilent).toHaveBeenCalledTimes(count);
});
