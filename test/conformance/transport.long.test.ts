// @module-tag release/operations

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { NodeName, RegionName } from '@meridian/core/base/ids';
import { systemClock } from '@meridian/server/adapters/system/system-clock';
import { systemRandom } from '@meridian/server/adapters/system/system-random';
import { openPeerCertificates } from '@meridian/server/adapters/tls/peer-tls.testing';
import { WanTransport } from '@meridian/server/adapters/wan/wan-transport';
import { afterAll } from 'vitest';
import { Authority } from '../support/certificates.ts';
import { describeTransport, realTime } from './transport.ts';
import { KeptLog, TcpNetwork } from './transport-networks.ts';

describeTransport('tcp', async () => {
  const network = await TcpNetwork.open();
  return { ...realTime, make: (node) => network.make(node) };
});

describeTransport('tcp between regions', async () => {
  const network = await TcpNetwork.open();
  return { ...realTime, make: (node) => network.make(node, { regionOf: (node) => node as string as RegionName }) };
});

const directory = mkdtempSync(join(tmpdir(), 'meridian-tls-'));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

describeTransport('tcp with certificates', async () => {
  const authority = new Authority(directory);
  const paths = { ...authority.issue('nodes', 'IP:127.0.0.1'), ca: authority.rootCertificate };
  const network = await TcpNetwork.open();
  return {
    ...realTime,
    make: (node) =>
      network.make(node, { certificates: openPeerCertificates('require', { paths, log: new KeptLog() }) }),
  };
});

describeTransport('wan over tcp', async () => {
  const network = await TcpNetwork.open();
  return {
    ...realTime,
    make: (node) =>
      new WanTransport(network.make(node), {
        region: regionOf(node),
        regions: ['a', 'b', 'c'].map((name) => regionOf(name as NodeName)),
        regionOf,
        rtt: {},
        clock: systemClock,
        random: systemRandom,
      }),
  };
});

function regionOf(node: NodeName): RegionName {
  return `region-${node}` as RegionName;
}
