import { expect, it } from 'vitest';
import { CrashSafety } from './crash-safety.ts';
import { SAFEGUARDS } from './statements.ts';

it.each(['fsync', 'full_page_writes', 'data_checksums'])('warns once that %s is off', (setting) => {
  const logged: object[] = [];
  const safety = new CrashSafety({ warn: (fields) => void logged.push(fields) });
  const selected = [...SAFEGUARDS.text.matchAll(/\('(\w+)',/g)].map(([, name]) => name);
  const cells = selected.map((name) => (name === setting ? 'off' : 'on'));
  for (let times = 0; times < 2; times++) safety.check({ command: 'SELECT', rows: [cells] });
  expect(logged).toEqual([{ event: 'postgres.unsafe_setting', setting: `${setting} = off` }]);
});
