import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { ROOT } from '../tiers/tiers.ts';

it('the setup of an installed clone does not run npm again', () => {
  const options = { cwd: ROOT, env: { PATH: '' }, encoding: 'utf8' } as const;
  expect(spawnSync(process.execPath, ['bin/setup.mjs'], options)).toMatchObject({ status: 0, stderr: '' });
});
