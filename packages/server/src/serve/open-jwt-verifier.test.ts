import { expect, it, onTestFinished, vi } from 'vitest';
import { KeptLog } from '../../../../test/conformance/transport-networks.ts';
import { ruleWith } from '../adapters/jwt/issuer.testing.ts';
import { systemClock } from '../adapters/system/system-clock.ts';
import { openJwtVerifier } from './open-jwt-verifier.ts';

it.each([
  ['http://login.example/keys', true],
  ['http://localhost.example/keys', true],
  ['https://login.example/keys', false],
  ['http://localhost:8080/keys', false],
  ['http://127.0.0.1/keys', false],
])('warns that others could change the keys from %s: %s', async (url, isWarned) => {
  const download = vi.spyOn(globalThis, 'fetch').mockResolvedValue(Response.json({ keys: [] }));
  onTestFinished(() => download.mockRestore());
  const log = new KeptLog();
  (await openJwtVerifier([ruleWith({ url })], { clock: systemClock, log }))?.stop();
  expect(download).toHaveBeenCalledOnce();
  expect(log.warnings().join().includes('jwt.keys_unencrypted')).toBe(isWarned);
});
