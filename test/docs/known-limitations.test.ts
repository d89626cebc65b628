// Whatever the simulator's checks let pass is either explained as a known limitation or an edge case, or listed here with a reason.
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { FAULT_EXEMPTIONS } from '../simulation/cluster/fault-exemptions.ts';
import { EXEMPTIONS as LAW_EXEMPTIONS } from '../simulation/laws/exemptions.ts';
import { EXEMPTIONS as MIXED_EXEMPTIONS } from '../simulation/workloads/mixed/exemptions.ts';

/** Exemptions that excuse nothing which would surprise a user, by the reason. */
const NO_LIMITATIONS = {
  'Replicas differ only in what no read shows.': ['laws/dead-records-differ'],
  'The older value is at a retired store, which bootstraps before it votes again.': ['faults/tombstone-removed-early'],
  'The check cannot tell two writes or values apart.': [
    'laws/repeated-values',
    'mixed/several-open-requests',
    'mixed/equal-values',
    'mixed/other-order-of-members',
    'mixed/unjudged-key-in-request',
  ],
  'A put belongs to the key that its client has read, which the oracle cannot work out.': ['mixed/copied-life'],
  'A TTL counts from when the replica takes the write, which the oracle cannot know.': ['mixed/copied-end'],
  'A node refuses an `expiresAt` that has passed, as the guide says.': ['laws/no-put-of-expired-value'],
  'Concurrent writes merge by the ordinary rules of the guide.': ['mixed/not-sequential'],
};

const exemptions = Object.entries({ laws: LAW_EXEMPTIONS, mixed: MIXED_EXEMPTIONS, faults: FAULT_EXEMPTIONS }).flatMap(
  ([check, table]) => Object.keys(table).map((name) => `${check}/${name}`),
);

/** The first has what an ordinary application meets, and the second the rest. */
const PAGES = ['docs/guide/guarantees.md', 'docs/reference/merge-edge-cases.md'];

const limitations = PAGES.map((page) => readFileSync(new URL(`../../${page}`, import.meta.url), 'utf8'))
  .flatMap((text) => text.split(/^(?=#+ )/m))
  .filter((section) => section.startsWith('### '));

describe('the list of limitations and edge cases', () => {
  it('explains each exemption that a user can notice once, and none that is gone', () => {
    const explained = limitations.flatMap((text) => /^<!-- exemptions: (.+) -->$/m.exec(text)?.[1]?.split(' ') ?? []);
    expect(
      [...explained, ...Object.values(NO_LIMITATIONS).flat()].toSorted(),
      'Name each exemption in the comment below the heading of its limitation, or in NO_LIMITATIONS.',
    ).toEqual(exemptions.toSorted());
  });
});
