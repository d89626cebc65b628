import type { NodeName } from '@meridian/core/base/ids';
import { ORIGIN } from '@meridian/core/protocol/messages';
import { PROTOCOL_VERSION } from '@meridian/core/protocol/protocol';
import { expect, it, vi } from 'vitest';
import type { TransportHandler } from '../../ports/transport.ts';
import { stub } from '../store/context.testing.ts';
import { ClusterGate } from './cluster-gate.ts';

const PEER = 'eu-1' as NodeName;

it.each([
  ['before the verdict', false, 1],
  ['only after the verdict if its store has another cluster name', true, 0],
])('a node is notified of a new connection once, and %s', async (_name, hasOtherName, timesBeforeVerdict) => {
  const [start, onUp] = [vi.fn(), vi.fn()];
  const gate = new ClusterGate(stub({ start, isUp: () => true, send: () => true }));
  gate.setMembership(stub({ hasOtherName, origin: {}, update: () => false, meet: () => {}, verdictOn: () => 'same' }));
  await gate.start(stub({ onUp }));
  const wire: TransportHandler = start.mock.lastCall?.[0];
  wire.onUp(PEER, PROTOCOL_VERSION);
  expect(onUp).toHaveBeenCalledTimes(timesBeforeVerdict);
  wire.onMessage(PEER, [ORIGIN, null, 'shop', [], false, [], false]);
  expect(onUp.mock.calls).toEqual([[PEER, PROTOCOL_VERSION]]);
});
