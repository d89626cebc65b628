import { constants, zstdCompressSync } from 'node:zlib';
import type { NodeName, RegionName } from '@meridian/core/base/ids';
import { decodeIfKind } from '@meridian/core/protocol/wire';
import { Packr } from 'msgpackr';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { carrying, idOf } from '../../../../../test/conformance/transport.ts';
import { BLOCK_FLAG, COMPRESSED_FLAG } from './blocks.ts';
import type { LinkMetrics } from './metrics.ts';
import { A, B, framed, type Stranger, TestTransports, until, VERSIONS } from './transports.testing.ts';

let transports: TestTransports;
beforeEach(async () => {
  transports = await TestTransports.open();
});
afterEach(() => transports.stop());

const start: TestTransports['start'] = (...options) => transports.start(...options);

it('compresses what it sends to another region, also messages larger than a block', async () => {
  const b = await start(B, { regionOf: (node) => node as string as RegionName });
  const a = await start(A, { regionOf: (node) => node as string as RegionName });
  await until(() => a.transport.isUp(B) && b.transport.isUp(A));
  const json = Buffer.from(JSON.stringify(Array.from({ length: 40_000 }, (_, at) => ({ order: at, state: 'paid' }))));
  for (let id = 0; id < 20; id++)
    a.transport.send(B, carrying(id, Uint8Array.from(json.subarray(0, 200 + id * 70_000))));
  await until(() => b.listener.messages.length === 20);
  expect(b.listener.messages.map(({ message }) => idOf(message))).toEqual(Array.from({ length: 20 }, (_, id) => id));
  // A `slice` of a Buffer is no copy.
  for (const { message } of b.listener.messages)
    expect(decodeIfKind('response', message)?.result).not.toBeInstanceOf(Buffer);
  const { links, bytesOut } = a.transport.metrics();
  const { bytesWritten, bytesSaved } = links.get(B) as LinkMetrics;
  expect(bytesSaved).toBeGreaterThan(0);
  expect(bytesWritten).toBeLessThanOrEqual(bytesOut);
  expect(b.transport.metrics().bytesIn).toBeLessThan(bytesWritten - bytesSaved + 1_000);
});

it('compresses for nodes of other regions only, also for those that have joined', async () => {
  const b = await start(B);
  const a = await start(A);
  const inRegion = (name: NodeName, region: string) => ({
    name,
    region: region as RegionName,
    peer: `127.0.0.1:${transports.portOf(name)}`,
  });
  const moveTo = async (region: string): Promise<void> => {
    for (const { transport } of [a, b]) transport.setNodes([]);
    await until(() => !a.transport.isUp(B) && !b.transport.isUp(A));
    for (const { transport } of [a, b]) transport.setNodes([inRegion(A, 'us'), inRegion(B, region)]);
    await until(() => a.transport.isUp(B) && b.transport.isUp(A));
  };
  const savedBytes = (): number => (a.transport.metrics().links.get(B) as LinkMetrics).bytesSaved;
  const send = (): boolean => a.transport.send(B, carrying(1, new Uint8Array(100_000)));
  await moveTo('us');
  for (let count = 1; count <= 3; count++) {
    send();
    await until(() => b.listener.messages.length === count);
  }
  expect(savedBytes()).toBe(0);
  await moveTo('eu');
  // The first may be sent before the other side has said that it can read blocks.
  await until(() => send() && savedBytes() > 0);
});

it('closes the connection if a compressed message is corrupt, or expands to more than a block', {
  tags: 'ci',
}, async () => {
  const b = await start(B);
  const message = new Packr({ useRecords: false }).pack(carrying(1, JSON.stringify(VERSIONS).repeat(20)));
  const whole = zstdCompressSync(framed(message), { params: { [constants.ZSTD_c_checksumFlag]: 1 } });
  const send = async (block: Uint8Array): Promise<Stranger> => {
    const stranger = await transports.provedStranger();
    const header = Buffer.alloc(4);
    header.writeUInt32BE(BLOCK_FLAG + COMPRESSED_FLAG + block.length);
    stranger.socket.write(Buffer.concat([header, block]));
    return stranger;
  };
  const intact = await send(whole);
  await until(() => b.listener.messages.length === 1);
  intact.socket.destroy();
  const corrupt = Array.from({ length: 20 }, (_none, part) => {
    const bytes = Buffer.from(whole);
    const place = Math.floor((part * whole.length) / 20);
    bytes[place] = (bytes[place] as number) ^ 1;
    return bytes;
  });
  const others = [whole.subarray(0, -6), Buffer.concat([whole, Buffer.of(0)]), zstdCompressSync(Buffer.alloc(2 ** 28))];
  for (const block of [...corrupt, ...others]) {
    const { garbage } = b.transport.metrics().rejected;
    const stranger = await send(block);
    await until(() => stranger.isClosed);
    expect(b.transport.metrics().rejected.garbage).toBe(garbage + 1);
  }
  expect(b.listener.messages).toHaveLength(1);
});

it('sends no blocks to a node that has not said that it can read them', async () => {
  const b = await start(B);
  const a = await start(A, { regionOf: (node) => node as string as RegionName });
  await until(() => a.transport.isUp(B) && b.transport.isUp(A));
  expect(a.transport.send(B, carrying(1, new Uint8Array(100_000)))).toBe(true);
  await until(() => b.listener.messages.length === 1);
  expect(a.transport.metrics().links.get(B)).toMatchObject({ bytesSaved: 0 });
});
