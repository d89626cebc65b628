import type { IncomingMessage } from 'node:http';
import { describe, expect, it } from 'vitest';
import { ClientAddresses } from './client.ts';

const addressOf = (trusted: readonly string[], remoteAddress: string | undefined, forwarded?: string) =>
  new ClientAddresses(trusted).addressOf({
    socket: { remoteAddress },
    headers: forwarded === undefined ? {} : { 'x-forwarded-for': forwarded },
  } as unknown as IncomingMessage);

const PROXIES = ['10.0.0.0/8', '2001:db8::/32', '192.168.1.1'];

describe('the address of a client', () => {
  it('is that of the connection, unless it comes from a trusted proxy', () => {
    expect(addressOf([], '10.0.0.1', '1.1.1.1')).toBe('10.0.0.1');
    expect(addressOf(PROXIES, '11.0.0.1', '1.1.1.1')).toBe('11.0.0.1');
    expect(addressOf(PROXIES, '10.0.0.1')).toBe('10.0.0.1');
    expect(addressOf(PROXIES, undefined, '1.1.1.1')).toBeUndefined();
  });

  it.each([
    ['10.0.0.1', '1.1.1.1', '1.1.1.1'],
    ['::ffff:10.0.0.1', '1.1.1.1', '1.1.1.1'],
    ['2001:db8::7', '2a00::1', '2a00::1'],
    // Whatever the client itself has sent stands in front.
    ['10.0.0.1', '9.9.9.9, 1.1.1.1', '1.1.1.1'],
    ['10.0.0.1', '9.9.9.9, 1.1.1.1,192.168.1.1 , 10.2.3.4', '1.1.1.1'],
    ['10.0.0.1', '10.0.0.3, 10.0.0.2', '10.0.0.3'],
    ['10.0.0.1', '1.1.1.1:5000', '1.1.1.1'],
    ['10.0.0.1', '[2a00::1]:5000', '2a00::1'],
    ['10.0.0.1', '1.1.1.1, unknown', '10.0.0.1'],
    ['10.0.0.1', '', '10.0.0.1'],
    ['10.0.0.1', '1.1.1.1, fe80::1%eth0', 'fe80::1%eth0'],
  ])('behind %s, which forwards for "%s", is %s', (proxy, forwarded, client) => {
    expect(addressOf(PROXIES, proxy, forwarded)).toBe(client);
  });
});
