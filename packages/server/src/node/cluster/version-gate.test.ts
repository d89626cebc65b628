import type { NodeName } from '@meridian/core/base/ids';
import { MESSAGES } from '@meridian/core/protocol/messages';
import { PROTOCOL_VERSION_MIN } from '@meridian/core/protocol/protocol';
import type { WireMessage } from '@meridian/core/protocol/wire';
import { expect, it, vi } from 'vitest';
import type { TransportHandler } from '../../ports/transport.ts';
import { SILENT_LOG, stub } from '../store/context.testing.ts';
import { VersionGate } from './version-gate.ts';

const OLD = 'old' as NodeName;
const HELLO: WireMessage = [MESSAGES.hello.number];

it('hides a node that accepts too old a version until it is admitted, and forgets it when it leaves', async () => {
  const [start, heard] = [vi.fn(), vi.fn()];
  let oldestVersion = PROTOCOL_VERSION_MIN - 1;
  const gate = new VersionGate(
    stub({ start, oldestVersionOf: () => oldestVersion, isUp: () => true, send: () => true }),
    SILENT_LOG,
  );
  await gate.start(stub({ onUp: heard, onDown: heard, onMessage: heard, onPartialMessage: heard }));
  const wire: TransportHandler = start.mock.lastCall?.[0];
  wire.onUp(OLD, PROTOCOL_VERSION_MIN);
  wire.onPartialMessage?.(OLD);
  wire.onMessage(OLD, HELLO);
  expect([gate.isUp(OLD), gate.send(OLD, HELLO)]).toEqual([false, false]);
  wire.onDown(OLD, 'closed');
  expect(heard).not.toHaveBeenCalled();
  oldestVersion = PROTOCOL_VERSION_MIN;
  wire.onUp(OLD, PROTOCOL_VERSION_MIN);
  wire.onPartialMessage?.(OLD);
  expect([gate.isUp(OLD), heard.mock.calls]).toEqual([true, [[OLD, PROTOCOL_VERSION_MIN], [OLD]]]);
});

it('reports a node that is not connected as down, and a message to it as not sent', () => {
  const gate = new VersionGate(stub({ isUp: () => false, send: () => false }), SILENT_LOG);
  expect([gate.isUp(OLD), gate.send(OLD, HELLO)]).toEqual([false, false]);
});
