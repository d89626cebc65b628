import { expect, it, vi } from 'vitest';
import { Liveness } from './liveness.ts';

it.each([
  [false, 1],
  [true, 0],
])('a node with an overdue request has sent something else: %s. It is reported %i time(s)', (wasHeard, count) => {
  const [liveness, onSilent] = [new Liveness(), vi.fn()];
  liveness.whenSilent(onSilent);
  const { signs } = liveness;
  if (wasHeard) liveness.onHeard();
  liveness.onOverdue(signs);
  liveness.onOtherNodeHeard();
  liveness.onOtherNodeHeard();
  expect(onSilent).toHaveBeenCalledTimes(count);
});
