// The default network outside Node.js.

import type { Certificates } from './certificates.ts';
import { fetchOverTls } from './fetch-over-tls.ts';
import { fetchNetwork } from './fetch-transport.ts';
import type { Network } from './transport.ts';

export function defaultNetwork(certificates: Certificates | undefined): Network {
  return fetchNetwork(certificates && fetchOverTls(certificates));
}
