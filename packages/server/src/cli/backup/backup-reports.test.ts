import { PassThrough } from 'node:stream';
import { namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { expect, it } from 'vitest';
import { stub } from '../../node/store/context.testing.ts';
import type { Warning } from '../../restore/contract/dependencies.ts';
import { RestoreRejected, type RestoreRejection } from '../../restore/contract/restore-errors.ts';
import { RestoreRisks } from '../../restore/merge/restore-risks.ts';
import type { StoreCopy } from '../../restore/merge/store-copy.ts';
import type { Dependencies } from '../dependencies.ts';
import { explainBackupErrors, printingObserver, warningText } from './backup-reports.ts';

const rejecting = (rejection: RestoreRejection) => () =>
  explainBackupErrors('main', {})(new RestoreRejected(rejection));

it.each<[RestoreRejection, number, string]>([
  [{ kind: 'not-copied', stores: [], namespace: 'shop' }, 1, 'those keys had moved'],
  [{ kind: 'not-in-backup', namespace: 'shop', found: ['a'] }, 3, 'at that time. It has a.'],
  [{ kind: 'not-in-backup', namespace: 'shop', found: ['a'], isDropped: true }, 3, 'because it had been dropped'],
  [{ kind: 'definition-missing', namespace: 'shop', stores: [] }, 1, 'No other time was found'],
  [{ kind: 'no-such-writer', writer: 'x', found: ['a', 'b'] }, 2, 'The conflicting writers are a, b.'],
  [{ kind: 'access-in-doubt' }, 1, 'a revoked token'],
  [{ kind: 'never-held', namespace: 'shop', region: 'us', residency: undefined }, 3, 'in us, so it never held shop'],
  [{ kind: 'two-clusters', numbers: [1, 2] }, 4, 'clusters 1 and 2'],
  [{ kind: 'no-such-role', token: 'app', role: 'cart' }, 4, '"app" has the role "cart"'],
])('the rejection %j ends with code %i', (rejection, exitCode, text) => {
  expect(rejecting(rejection)).toThrow(expect.objectContaining({ exitCode, message: expect.stringContaining(text) }));
});

it('names every doubt, with a few keys', () => {
  const [id, doubts, ofLost] = [namespaceIdFor('shop', 1), new RestoreRisks(), new RestoreRisks()];
  const copies = [2, 1].map((atMs) => stub<StoreCopy>({ point: { id: `us-${atMs}.a`, atMs } }));
  for (const key of 'abcd') doubts.add(id, 'written-since-loss', copies, key);
  doubts.add(id, 'no-cut');
  ofLost.add(id, 'damaged-records', [], 'e');
  doubts.adoptFrom(ofLost, id);
  expect(rejecting({ kind: 'in-doubt', namespace: 'shop', doubts: doubts.forNamespace(id) })).toThrow(
    /4 keys \("a", "b", "c", \.{3}\).*a partial transaction.*1 key \("e"\)/,
  );
});

it.each([true, false])('advises to stop clients only if they would lose writes or locks: %s', async (loses) => {
  const stderr = new PassThrough({ encoding: 'utf8' });
  const warnings: Warning[] = [
    { kind: 'away', away: ['eu'], namespaces: ['shop'], isReplaced: loses },
    { kind: 'locks', namespaces: ['shop'], which: loses ? 'held' : 'former' },
  ];
  for (const warning of warnings) {
    await printingObserver({}, { ...stub<Dependencies>({}), stderr }).warn(warning);
    expect(stderr.read().includes('Stop th')).toBe(loses);
  }
});

it.each([
  [true, 'may partially undo one'],
  [false, 'may be partially restored'],
])('says how --prefix affects transactions, if all are later than the restore point: %s', (isOnlyLater, text) => {
  expect(warningText({ kind: 'may-split', namespace: 'shop', isOnlyLater })).toContain(text);
});

it.each([
  [0, { kind: 'earlier', atMs: 0 }, /loss of us-1\. If you .* "--at 1970/],
  [1, { kind: 'without-lost-disks', stores: ['us-1.a'] }, /undoes the changes of 1 key .* "--without-store us-1.a"/],
])('says whether an earlier snapshot undoes any of %i keys, and how to get them', (keyCount, way, text) => {
  const risks = [{ stores: ['us-1'], cutAtMs: 0, keyCount, exampleKeys: ['a'] }];
  expect(
    warningText({ kind: 'left-out', namespace: 'shop', risks, alternatives: [way] } as unknown as Warning),
  ).toMatch(text);
});
