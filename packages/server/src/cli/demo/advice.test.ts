import { createServer } from 'node:net';
import { expect, it } from 'vitest';
import { listening } from '../fixtures.testing.ts';
import { adviceOnPorts, withAdviceOnFlags } from './advice.ts';

const MAKE = { MAKELEVEL: '1', npm_lifecycle_event: 'demo' };
const NPM = { npm_package_name: 'meridian', npm_lifecycle_event: 'start' };

it.each([
  [NPM, 'run: npm start -- --base-port 8101'],
  [{}, 'add --base-port 8101'],
  [{ MAKELEVEL: '1' }, 'add --base-port 8101'],
  [{ ...NPM, npm_package_name: 'shop' }, 'add --base-port 8101'],
  [{ ...NPM, npm_lifecycle_event: 'test' }, 'add --base-port 8101'],
  [{ ...MAKE, CACHE: 'redis' }, 'run: make run CACHE=redis FLAGS="--base-port 8101"'],
  [MAKE, 'run: make run FLAGS="--base-port 8101"'],
  [
    { ...MAKE, ENGINE: 'postgres', FLAGS: '--data-dir "a b"' },
    'run: make run ENGINE=postgres FLAGS="--data-dir \\"a b\\" --base-port 8101"',
  ],
])('advises other ports in the way in which the demo was started: %j', async (env, advice) => {
  expect(withAdviceOnFlags(await adviceOnPorts([], 8001, env), env)).toBe(`To use free ports, ${advice}`);
});

it('advises no ports that are taken too', async () => {
  const taken = Number((await listening(createServer())).split(':').at(-1));
  expect(await adviceOnPorts([`127.0.0.1:${taken - 100}`], 8001, {})).toMatch(/--base-port (?!8101)\d+$/);
});

it('says how make or npm takes any other flag that a message names', () => {
  expect(withAdviceOnFlags('Choose another --data-dir.', MAKE)).toContain('make run FLAGS="..."');
  expect(withAdviceOnFlags('Choose another --data-dir.', NPM)).toContain('npm start -- ');
  expect(withAdviceOnFlags('A node has ended.', MAKE)).toBe('A node has ended.');
});

it('advises no base port above the limit of the setting', async () => {
  expect(await adviceOnPorts([], 63_000, {})).toContain('--base-port 62900');
});
