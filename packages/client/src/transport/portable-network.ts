// The default network outside Node.js.
// In the export conditions, `bun` and `deno` must precede `node`, which both match too.

import type { Certificates } from './certificates.ts';
import { fetchOverTls } from './fetch-over-tls.ts';
import { fetchNetwork } from './fetch-transport.ts';
import type { Network } from './transport.ts';

export function defaultNetwork(certificates: Certificates | undefined): Network {
  return fetchNetwork(certificates && fetchOverTls(certificates));
}
