import { X509Certificate } from 'node:crypto';
import { expect, it } from 'vitest';
import { createCertificateAuthority, newNodeCertificate } from './authority.ts';
import { reuseOrIssueCertificate } from './node-certificate.ts';

const [root, former] = [await createCertificateAuthority('new', 1), await createCertificateAuthority('former', 1)];
const signer = { caCertificates: former.certificate + root.certificate, key: root.key };
const lasting = (days: number, authority = root) => newNodeCertificate(authority, 'us-1', ['us.example'], days);

it('keeps a certificate that lasts for more than 90 days', async () => {
  const present = await lasting(91);
  expect(await reuseOrIssueCertificate('us-1', 'us.example', present, signer)).toEqual(present);
});

it.each([
  ['ends within 90 days', () => lasting(90)],
  ['comes from a former root', () => lasting(91, former)],
  ['has a corrupt key', async () => ({ ...(await lasting(91)), key: 'damaged' })],
])('renews one that %s, also for clocks that are behind', async (_why, present) => {
  const renewed = new X509Certificate(
    (await reuseOrIssueCertificate('us-1', 'us.example', await present(), signer)).certificate,
  );
  expect(renewed.verify(new X509Certificate(root.certificate).publicKey)).toBe(true);
  expect([renewed.ca, renewed.checkHost('localhost')]).toEqual([false, 'localhost']);
  expect(Math.round((Date.parse(renewed.validTo) - Date.now()) / 86_400_000)).toBe(824);
  expect(Date.parse(renewed.validFrom)).toBeLessThanOrEqual(Date.now() - 3_600_000);
});

it('signs nothing with the key of another root', async () => {
  await expect(
    reuseOrIssueCertificate('us-1', 'us.example', {}, { caCertificates: root.certificate, key: former.key }),
  ).rejects.toThrow('is not the key of a certificate');
});
