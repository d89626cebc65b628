import { X509Certificate } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect, createServer, type TLSSocket } from 'node:tls';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { makeCertificates } from './certificates.ts';

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'meridian-certificates-'));
});
afterEach(() => rmSync(directory, { recursive: true }));

it('the nodes of a secure demo trust each other, as servers and as clients', async () => {
  const files = await makeCertificates(directory, ['one', 'two']);
  expect(readdirSync(directory)).toEqual(['ca.pem', 'one.key', 'one.pem', 'two.key', 'two.pem']);
  expect(statSync(files.keyPathOf('one')).mode & 0o777).toBe(0o600);
  for (const file of [files.ca, files.certificatePathOf('one')])
    expect(Date.parse(new X509Certificate(readFileSync(file)).validTo) - Date.now()).toBeGreaterThan(90 * 86_400_000);
  const optionsOf = (node: string) => ({
    ca: readFileSync(files.ca),
    cert: readFileSync(files.certificatePathOf(node)),
    key: readFileSync(files.keyPathOf(node)),
  });
  const client = new Promise<string>((resolve) => {
    const server = createServer({ ...optionsOf('one'), requestCert: true, rejectUnauthorized: true }, (socket) => {
      resolve((socket as TLSSocket).getPeerCertificate().subject.CN as string);
      socket.end();
      server.close();
    });
    server.listen(0, '127.0.0.1', () => {
      const { port } = server.address() as AddressInfo;
      connect({ ...optionsOf('two'), host: '127.0.0.1', port }, function (this: TLSSocket) {
        expect(this.authorized).toBe(true);
      });
    });
  });
  expect(await client).toBe('two');
});
