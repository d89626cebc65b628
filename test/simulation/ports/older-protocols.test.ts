import type { NodeName } from '@meridian/core/base/ids';
import { allCalls, DESCRIBE } from '@meridian/core/protocol/calls';
import { KIND } from '@meridian/core/protocol/message-fields';
import { type Message, ORIGIN, REQUEST, RESPONSE, RESPONSE_FIELD } from '@meridian/core/protocol/messages';
import { PROTOCOL_VERSION, PROTOCOL_VERSION_MIN } from '@meridian/core/protocol/protocol';
import { onCluster, THREE_REGIONS } from '@meridian/server/node/cluster.testing';
import { storedKey } from '@meridian/server/node/store/context.testing';
import { expect, it } from 'vitest';
import { asSeenBy, KINDS_BY_VERSION } from './older-protocols.ts';

it('each supported protocol version is listed, and a new kind of call needs a new one', () => {
  for (let version = PROTOCOL_VERSION_MIN; version <= PROTOCOL_VERSION; version++)
    expect(KINDS_BY_VERSION).toHaveProperty(String(version));
  expect(KINDS_BY_VERSION[PROTOCOL_VERSION]?.calls).toBe(allCalls.length);
});

it('a simulated node of 0.8.0 does not get a message of 0.9.0', () => {
  const origin: Message = [ORIGIN, null, 'shop', [], false, [], false];
  expect([16, 17].map((version) => asSeenBy(version, origin)[KIND] === ORIGIN)).toEqual([false, true]);
});

it('a simulated node of 0.8.0 rejects a call of 0.9.0', () =>
  onCluster(
    THREE_REGIONS,
    async (cluster) => {
      const { network } = cluster.simulated;
      const id = 1_000_000;
      const failures: Record<string, string | null> = {};
      network.inspect = (from, _to, message) => {
        if (message[KIND] === RESPONSE && message[RESPONSE_FIELD.id] === id)
          failures[from] = message[RESPONSE_FIELD.failure]?.[0] ?? null;
      };
      for (const to of ['eu-1', 'ap-1'] as NodeName[])
        network.send('us-1' as NodeName, to, [REQUEST, id, 'test', 1_000, [DESCRIBE, storedKey('a')]]);
      await cluster.time.sleep(1_000);
      expect(failures).toEqual({ 'eu-1': 'NOT_BUILT', 'ap-1': null });
    },
    (cluster) => {
      cluster.member('eu-1').protocol = 16;
    },
  ));
