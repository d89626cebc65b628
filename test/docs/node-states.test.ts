import { readFileSync } from 'node:fs';
import { describeNodeState, STATE_RULES } from '@meridian/core/cluster/node-status';
import { expect, it } from 'vitest';
import { STATE_GROUPS } from '../../packages/client/src/reports/state-groups.ts';

it('the manual has each state of a node, in the words of the node and in the group that status shows', () => {
  const page = readFileSync(new URL('../../docs/operations/runbooks.md', import.meta.url), 'utf8');
  const table = page.split(/^#+ /m).find((section) => section.startsWith('Node states\n')) ?? '';
  // A row in bold begins a group. The last column is the action.
  const rows = table
    .split(/^\| \*\*/m)
    .flatMap((group) =>
      [...group.matchAll(/^\| `([a-z-]+)` \| (.+?) \| (.*?) \| (.+?) \| .+ \|$/gm)].map((row) => [
        group.split('**')[0],
        ...row.slice(1),
      ]),
    );
  expect(rows).toHaveLength(STATE_RULES.length);
  for (const { state, forbids, isReady } of STATE_RULES)
    expect(rows.find(([, name]) => name === state)).toEqual([
      STATE_GROUPS.find(({ states }) => states.includes(state))?.action,
      state,
      describeNodeState(state),
      forbids.join(', '),
      typeof isReady === 'function' ? expect.stringMatching(/^(if|unless|from) /) : isReady ? 'yes' : 'no',
    ]);
});
