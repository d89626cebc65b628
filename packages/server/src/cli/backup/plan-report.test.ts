import { PassThrough } from 'node:stream';
import { expect, it } from 'vitest';
import { stub } from '../../node/store/context.testing.ts';
import { type PlanWithKeyChanges, printPlan } from './plan-report.ts';

/** The printed plan to restore one namespace, with these changes to the plan and to the namespace. */
async function textOf(plan: object, namespace: object): Promise<string> {
  const placement = { us: 1 };
  const shop = { from: { name: 'shop', definition: { placement } }, into: 'shop', keys: 1, bytes: 1, placement };
  const namespaces = [{ ...shop, hasEveryKey: true, expired: 0, newRegions: [], changes: [], ...namespace }];
  const access = { roles: [], tokens: [] };
  const output = new PassThrough({ encoding: 'utf8' });
  const usual = { atMs: 0, rows: { atMs: 0 }, skipped: [], withAccess: true, access, revokedTokens: [] };
  await printPlan(output, stub<PlanWithKeyChanges>({ ...usual, namespaces, ...plan }));
  return output.read();
}

it.each([
  ['Live keys: 2 added, 1 removed.', { liveKeys: new Map([['shop', { added: 2, removed: 1 }]]) }, {}],
  [
    'Live keys: not counted, because counting them takes too long.',
    { liveKeys: new Map([['shop', { notCounted: 'slow' }]]) },
    {},
  ],
  ['Roles that exist keep their permissions.', { access: { roles: [{}], tokens: [] } }, {}],
  ['Revoked since, and left out: leaked.', { revokedTokens: ['leaked'] }, {}],
  ['whose TTL has expired since the backup.', {}, { expired: 1 }],
  ['keeps its current replica placement', {}, { placement: { us: 2 }, keepsPlacement: true }],
  ['replica placement was', {}, { placement: { us: 2 } }],
])('a restore plan says "%s" only if that applies', async (remark, plan, namespace) => {
  expect(await textOf(plan, namespace)).toContain(remark);
  expect(await textOf({}, {})).not.toContain(remark);
});
