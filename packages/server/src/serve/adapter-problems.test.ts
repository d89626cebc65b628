import { expect, it } from 'vitest';
import { ProcessClock, VirtualTime } from '../../../../test/simulation/ports/virtual-time.ts';
import type { CertificateFiles } from '../adapters/tls/certificate-files.ts';
import type { JwtVerifier } from '../ports/jwt-verifier.ts';
import { createAdapterProblemLister } from './adapter-problems.ts';

const DAY_MS = 24 * 3_600_000;

it('names certificates that expire soon, keys that cannot be loaded, and requests that were rejected a moment ago', async () => {
  const time = new VirtualTime();
  const clock = new ProcessClock(time, 0);
  const expiries = [{ expiresAtMs: clock.wallMs() + 15 * DAY_MS }, { expiresAtMs: clock.wallMs() + 90 * DAY_MS }];
  const certificates = { current: { expiries }, isUpToDate: true };
  const failing: string[] = [];
  let rejected = 0;
  const problems = createAdapterProblemLister({
    certificates: certificates as unknown as CertificateFiles,
    jwtVerifier: { unavailableIssuers: () => failing } as unknown as JwtVerifier,
    rejectedForLoad: () => rejected,
    clock,
  });
  expect(problems()).toEqual([]);
  rejected = 3;
  failing.push('https://login.example');
  certificates.isUpToDate = false;
  expect(problems()).toEqual([
    'its changed certificate files cannot be used, and its log says why',
    'it cannot load the keys of the token issuer https://login.example',
    'it rejects requests, because it is overloaded',
  ]);
  failing.pop();
  certificates.isUpToDate = true;
  let isLater = false;
  time.at(2 * DAY_MS, () => {
    isLater = true;
  });
  await time.run(() => isLater);
  const date = new Date(expiries[0]?.expiresAtMs ?? 0).toISOString().slice(0, 10);
  expect(problems()).toEqual([`one of its TLS certificates expires on ${date}`]);
});
