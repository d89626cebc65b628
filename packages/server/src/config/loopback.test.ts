import { expect, it } from 'vitest';
import { isLoopback } from './loopback.ts';

it('tells this machine from hosts that only look like it', () => {
  const own = ['localhost', '::1', '127.0.0.1', '127.255.10.2'];
  const others = ['0.0.0.0', '::', '192.0.2.127', '127.0.0.1.example', '64:ff9b::127.0.0.1', 'localhost.example'];
  expect([...own, ...others].filter(isLoopback)).toEqual(own);
});
