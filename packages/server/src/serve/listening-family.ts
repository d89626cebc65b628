import { lookup } from 'node:dns/promises';
import { isIP } from 'node:net';
import { splitAddress } from '../adapters/tcp/address.ts';
import { isLoopback } from '../config/loopback.ts';
import type { NodeSettings } from '../config/settings.ts';

const EVERY_IPV4 = '0.0.0.0:';
const LISTENING = ['httpListen', 'peerListen', 'redisListen'] as const;

type Listening = Pick<NodeSettings, (typeof LISTENING)[number]>;
type Lookup = (host: string) => Promise<readonly { readonly address: string; readonly family: number }[]>;

/**
 * Makes a node that is configured to listen on all interfaces also listen on IPv6, if the host name in its `address`
 * resolves only to IPv6 addresses. Settings that were generated on another machine cannot take that into account.
 */
export async function withIpv6ListenIfNeeded<Settings extends Listening>(
  settings: Settings,
  address: string,
  addressesOf: Lookup = (host) => lookup(host, { all: true }),
): Promise<Settings> {
  const { host } = splitAddress(address);
  const wildcardSettings = LISTENING.filter((name) => settings[name]?.startsWith(EVERY_IPV4));
  if (wildcardSettings.length === 0 || isIP(host)) return settings;
  const found = await addressesOf(host).catch(() => []);
  // Debian gives a machine's own name the address 127.0.1.1, which says nothing about how others reach it.
  const nonLoopback = found.filter(({ address: one }) => !isLoopback(one));
  if (nonLoopback.length === 0 || nonLoopback.some(({ family }) => family === 4)) return settings;
  const changed = wildcardSettings.map((name) => [name, settings[name]?.replace(EVERY_IPV4, '[::]:')]);
  return { ...settings, ...Object.fromEntries(changed) };
}
