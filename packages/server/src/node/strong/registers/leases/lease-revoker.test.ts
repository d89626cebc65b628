import { MeridianError } from '@meridian/core/base/errors';
import { type NamespaceId, recordKey } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import { LeaseRevoker } from './lease-revoker.ts';

it('takes a failure of its own database for a call that has failed', async () => {
  const onEnd = () => Promise.reject(new MeridianError('STORE_UNAVAILABLE', 'The store failed.'));
  const ends = new LeaseRevoker({ self: { store: 'us-1' } } as never, { onEndLease: onEnd } as never);
  const lease = { grantor: { name: 'us-1', id: 'us-1.a' }, reader: 'eu-1.a' };
  expect(await ends.end(recordKey('shop.1' as NamespaceId, 'key'), lease as never, 'test')).toBe(false);
});

it.each(['us-1', 'ap-1'])('takes a lease of %s for ended only if the disk that granted it says so', async (name) => {
  const respond = async () => `${name}.new`;
  const context = {
    self: { store: 'us-1' },
    peers: { bestNodeOfStore: () => ({ node: name }) },
    calls: { call: respond },
  };
  const ends = new LeaseRevoker(context as never, { onEndLease: respond } as never);
  const end = (id: string) =>
    ends.end(recordKey('shop.1' as NamespaceId, 'key'), { grantor: { name, id }, reader: 'eu-1.a' } as never, 'test');
  expect([await end(`${name}.old`), await end(`${name}.new`)]).toEqual([false, true]);
});
