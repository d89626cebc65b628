// Identifies the sender of a request: its authenticated view of the node's API, its request id and its IP address.

import { randomBytes } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { BlockList, isIP } from 'node:net';
import { LOGGED_REQUEST_ID_LENGTH_MAX } from '@meridian/core/base/request-limits';
import type { Service } from '../../node/service/service.ts';

const SERVICE = Symbol('service');

interface RequestWithService {
  [SERVICE]?: Service;
}

/**
 * Caches on a request the node's API as its client may use it, that is, with that client's permission checks. The
 * client is then authenticated only once.
 */
export function cacheService(request: object, service: Service): void {
  (request as RequestWithService)[SERVICE] = service;
}

export function cachedService(request: object): Service | undefined {
  return (request as RequestWithService)[SERVICE];
}

/** Matches a client-supplied request id that is short, and safe to put in logs and headers. */
const SAFE_ID = new RegExp(`^[A-Za-z0-9._:@/+=-]{1,${LOGGED_REQUEST_ID_LENGTH_MAX}}$`);

/** Uses the client's request id if it is safe. Otherwise generates an id that is unique across all nodes. */
export class RequestIds {
  readonly #prefix = `${randomBytes(6).toString('base64url')}-`;
  #count = 0;

  /** `request` is omitted for input that could not be parsed as a request. */
  readonly idFor = (request?: IncomingMessage): string => {
    const sentId = request?.headers['x-request-id'];
    if (typeof sentId === 'string' && SAFE_ID.test(sentId)) return sentId;
    this.#count++;
    return this.#prefix + this.#count.toString(36);
  };
}

/** Some proxies add a port: `10.0.0.1:5000`, `[2001:db8::1]:5000`. */
const WITH_PORT = /^(?:\[([^\]]+)\](?::\d+)?|([\d.]+):\d+)$/;

/**
 * Determines a request's source IP address. Anybody can send `X-Forwarded-For`, so the header is used
 * only if it comes from a trusted proxy.
 */
export class ClientAddresses {
  /** Node's `BlockList` serves only as a set of addresses and subnets here. It blocks nothing. */
  readonly #trustedProxies: BlockList | undefined;

  /** `trusted`: addresses and subnets, such as `10.0.0.0/8`. */
  constructor(trusted: readonly string[]) {
    this.#trustedProxies = trusted.length === 0 ? undefined : buildAddressList(trusted);
  }

  /** The last address in the forwarding chain that is not a trusted proxy. `undefined` if the connection is closed. */
  addressOf({ socket, headers }: IncomingMessage): string | undefined {
    const { remoteAddress } = socket;
    if (!this.#trustedProxies || remoteAddress === undefined) return remoteAddress;
    const forwarded = headers['x-forwarded-for'];
    if (forwarded === undefined) return remoteAddress;
    // Each proxy appends the address from which it received the request.
    const hops = String(forwarded).split(',');
    let address = remoteAddress;
    while (hops.length > 0 && isIn(this.#trustedProxies, address)) {
      const hop = (hops.pop() as string).trim();
      const [, ipv6, ipv4] = WITH_PORT.exec(hop) ?? [];
      const next = ipv6 ?? ipv4 ?? hop;
      if (isIP(next) === 0) break;
      address = next;
    }
    return address;
  }
}

function isIn(list: BlockList, address: string): boolean {
  // `check` rejects an address with a zone, such as fe80::1%eth0.
  const [withoutZone = ''] = address.split('%', 1);
  return list.check(withoutZone, isIP(address) === 6 ? 'ipv6' : 'ipv4');
}

function buildAddressList(trusted: readonly string[]): BlockList {
  const list = new BlockList();
  for (const text of trusted) {
    const [address = '', bits] = text.split('/');
    const family = isIP(address) === 6 ? 'ipv6' : 'ipv4';
    if (bits === undefined) list.addAddress(address, family);
    else list.addSubnet(address, Number(bits), family);
  }
  return list;
}
