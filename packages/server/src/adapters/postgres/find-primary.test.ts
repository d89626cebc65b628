import { expect, it, vi } from 'vitest';
import { stub } from '../../node/store/context.testing.ts';
import type { Clock } from '../../ports/clock.ts';
import { findPrimary, type Primary } from './find-primary.ts';
import { CONTENT } from './store-content.ts';

type Host = Partial<Primary>;

const on = (system: string, number: number): Host => ({ identity: { system, number, startedAtMs: 0, seenAtMs: 0 } });
const OLDER: Host = { ...on('a', 1), latestTransactionPresence: 'present', commitsWithoutStandby: true };
const NEWER: Host = { ...on('a', 2), latestTransactionPresence: 'absent' };

async function chosenOf(hosts: readonly Host[], system?: string, timer = () => () => {}): Promise<number> {
  const addresses = hosts.map((_host, port) => ({ host: 'db', port }));
  const probe = async (address: Primary['address']) =>
    stub<Primary>({ address, content: CONTENT.data, ...hosts[address.port] });
  return (await findPrimary(addresses, probe, stub<Clock>({ timer }), system)).port;
}

it.each<[string, Host, Host, string?]>([
  ['an older primary that alone has the latest write', OLDER, NEWER],
  ['a newer primary if the older one needs a standby', NEWER, { ...OLDER, commitsWithoutStandby: false }],
  [
    'a newer primary if the older one may lack the write too',
    NEWER,
    { ...OLDER, latestTransactionPresence: 'unknown' },
  ],
  ['a newer primary that may have the write', { ...NEWER, latestTransactionPresence: 'unknown' }, OLDER],
  ['the installation in use', on('a', 1), on('b', 2), 'a'],
  ['data to the installation in use', on('b', 1), { ...on('a', 1), content: CONTENT.empty }, 'a'],
  ['data among servers that hide their timelines', {}, { content: CONTENT.empty }],
])('prefers %s', async (_what, right, wrong, system) => {
  expect([await chosenOf([right, wrong], system), await chosenOf([wrong, right], system)]).toEqual([0, 1]);
});

it('takes the first of equal hosts', async () => {
  expect([await chosenOf([{}, {}]), await chosenOf([on('a', 1), on('b', 1)], 'c')]).toEqual([0, 0]);
});

it('limits the wait for other hosts only once it has found data', async () => {
  const timer = vi.fn(() => () => {});
  await chosenOf([{ content: CONTENT.empty }], undefined, timer);
  expect(timer).not.toHaveBeenCalled();
  await chosenOf([{}], undefined, timer);
  expect(timer).toHaveBeenCalledOnce();
});
