import { expect, it } from 'vitest';
import { classifyCommandStats, isApplicationCommand } from './redis-verdicts.ts';

const counted = (command: string, failed = 0): string =>
  `cmdstat_${command}:calls=3,usec=9,usec_per_call=3.00,rejected_calls=0,failed_calls=${failed}\r\n`;

it.each([
  ['works', counted('get')],
  ['works', counted('client|setname')],
  ['works', counted('command')],
  ['depends', counted('evalsha')],
  ['refused', counted('zadd')],
  ['refused', counted('JSON.SET')],
  ['refused', counted('my:renamed!command')],
  ['refused', counted('constructor')],
  ['refused', 'cmdstat_in a form that nobody knows\r\n'],
  ['refused', counted('client|tracking')],
  ['refused', counted('client|reply')],
  ['refused', counted('function|load')],
  ['refused', counted('cluster|slots')],
  ['ignored', counted('cluster|slots', 3)],
  ['ignored', counted('slowlog|get')],
  ['ignored', counted('client|list')],
  ['unknown', counted('client')],
  ['unknown', counted('config|set')],
])('says "%s" of %s', (verdict, line) => {
  expect(classifyCommandStats(`# Commandstats\r\n${line}`)).toMatchObject([{ verdict }]);
});

it('does not take monitoring for an application', () => {
  const uses = classifyCommandStats(
    ['ping', 'info', 'auth', 'config|get', 'slowlog|len', 'get'].map((name) => counted(name)).join(''),
  );
  expect(uses.filter(isApplicationCommand)).toMatchObject([{ command: 'get' }]);
});
