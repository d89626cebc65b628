import { statusWith } from '@meridian/core/cluster/node-status.testing';
import { expect, it } from 'vitest';
import { stub } from '../store/context.testing.ts';
import { explainMissingReplicas, requiredReplicasToReport } from './errors.ts';

it('never reports that a failed request has reached as many replicas as it needs', () => {
  expect([0, 2].map((reached) => requiredReplicasToReport(stub({ required: 2 }), reached))).toEqual([2, 3]);
});

it.each([
  [true, true, /^Nothing/],
  [false, true, /^The store of this node is bootstrapping.* Nothing/],
  [true, false, /^The database of this node does not respond. Nothing/],
])('says if its own store is the missing one (bootstrapped: %s, responding: %s)', (isDone, isResponding, text) => {
  const bootstrap = { isBootstrapped: () => isDone };
  const status = statusWith(() => (isResponding ? {} : { store: 'unreachable' }));
  expect(explainMissingReplicas({ bootstrap, status }, 'Nothing was read.')).toMatch(text);
});
