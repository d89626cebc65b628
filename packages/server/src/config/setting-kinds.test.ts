import { expect, it } from 'vitest';
import { bytes, flag, hosts, integer, listenAddress, names, origins, subnets, text } from './setting-kinds.ts';

it('reads a list of hosts', () => {
  const given = ['db.example', '*.nodes.example', 'my_node', '10.0.0.1', '[::1]', '*'];
  expect(hosts().parse(given.join(', '))).toEqual(given);
});

it.each(['', 'a,,b', 'db.example:8001', 'https://db.example', '::1', '*example', 'db.*.example', '.example'])(
  'rejects the hosts "%s", which no request would match',
  (given) => expect(hosts().parse(given)).toBeUndefined(),
);

it.each([
  ['a number', integer(1, 9), ['1', '9'], ['0', '10', '1.0']],
  ['a size', bytes(1_024, 2 ** 20), ['1KiB', '1MiB'], ['1023', '1025KiB', '1MB']],
  ['a text', text(), ['a'], ['']],
  ['names', names(''), ['a, b'], ['a,']],
  ['origins', origins(), ['*', 'https://a.example:1'], ['https://a.example/', '*,a.example']],
  [
    'subnets',
    subnets(),
    ['10.0.0.1', '10.0.0.0/32', '::/128'],
    ['10.0.0.0/33', '::/129', '::/', '::/8/8', '::1%a', '::1,a'],
  ],
  ['an address', listenAddress(false), ['[::]:1', 'a:65535'], ['off', 'a:0', 'a:65536', '8001']],
  ['an address or off', listenAddress(), ['off'], ['on']],
])('reads %s only in the right form, and within the bounds', (_what, kind, taken, rejected) => {
  expect([...taken, ...rejected].filter((given) => kind.parse(given) !== undefined)).toEqual(taken);
});

it('reads only true and false as a flag', () => {
  const read = ['TRUE', 'false', 'yes', '1'].map((word) => flag().parse(word));
  expect(read).toEqual([true, false, undefined, undefined]);
});
