import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';

const KEY = 'a\u001b]0;title\u0007\u009b2J\nb';

// The log writes to the descriptor of stdout, so it needs a process of its own.
it('writes each event on one line without control characters, whatever a key contains', () => {
  const program = `
    import { openLog } from ${JSON.stringify(new URL('./log.ts', import.meta.url).href)};
    for (const format of ['json', 'pretty']) {
      const log = openLog({ level: 'warn', format, node: 'us-1', region: 'us' });
      log.info({}, 'below the level');
      log.warn({ key: ${JSON.stringify(KEY)} }, 'refused');
    }`;
  const lines = execFileSync(process.execPath, ['--input-type=module', '-e', program], { encoding: 'utf8' })
    .trimEnd()
    .split('\n');
  expect(lines).toEqual([expect.stringContaining('title'), expect.stringContaining('title')]);
  expect(lines.join('')).not.toMatch(/\p{Cc}/u);
  expect(JSON.parse(lines.find((line) => line.startsWith('{')) ?? '')).toMatchObject({
    key: KEY,
    level: 'warn',
    node: 'us-1',
    region: 'us',
  });
  expect(lines).toContainEqual(expect.stringMatching(/^[\d:.]{12} warn +us-1 refused +key=a/));
});

it('writes the audit log at every level except silent', () => {
  const program = `
    import { openLog } from ${JSON.stringify(new URL('./log.ts', import.meta.url).href)};
    for (const level of ['warn', 'fatal', 'silent']) {
      const log = openLog({ level, format: 'json', node: level });
      log.info({ event: 'audit.admin_action' }, 'act');
      log.info({ event: 'peer.up' }, 'up');
      log.warn({ event: 'peer.dropped' }, 'dropped');
    }`;
  const output = execFileSync(process.execPath, ['--input-type=module', '-e', program], { encoding: 'utf8' });
  const events = output
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line));
  expect(events.map(({ node, msg }) => `${node} ${msg}`).sort()).toEqual(['fatal act', 'warn act', 'warn dropped']);
});
