import { PassThrough } from 'node:stream';
import type { KeyInspection } from '@meridian/client/api/types';
import { MeridianClient } from '@meridian/client/client';
import { afterEach, expect, it, vi } from 'vitest';
import { stub } from '../../node/store/context.testing.ts';
import type { Dependencies } from '../dependencies.ts';
import { inspect } from './inspect.ts';

afterEach(() => void vi.restoreAllMocks());

const VALUE = { preview: 'one', bytes: 3, region: null, expiresAt: null };
const holding = (copy: object) => ({ copy: { clock: { 'us-1.a': 7 }, valueCount: 1, values: [VALUE], ...copy } });
const showing = (value: object) => holding({ values: [{ ...VALUE, ...value }] });

async function outputOf(replica: object, mode = 'eventual', json = false): Promise<string> {
  const replicas = [{ region: 'us', store: 'us-1', state: 'current' as const, ...replica }];
  const found = stub<KeyInspection>({ key: 'cart', namespace: 'shop', mode, partition: 1, replicas });
  vi.spyOn(MeridianClient.prototype, 'inspectKey').mockResolvedValue(found);
  const stdout = new PassThrough({ encoding: 'utf8' });
  await inspect(
    'cart',
    { json },
    { ...stub<Dependencies>({ env: {}, workingDirectory: '/nonexistent' }), stdout, stderr: stdout },
  );
  return stdout.read();
}

it.each([
  [/timed out.*ask a node there/s, { state: 'unreachable', problem: 'timed out' }],
  [/deleted or expired/, holding({ valueCount: 0, values: [] })],
  [/\n +and 2 more siblings/, holding({ valueCount: 3 })],
  [/a later write is pending/, holding({ hasPendingWrite: true })],
  [/base64:one/, showing({ encoding: 'base64' })],
  [/one…/, showing({ isTruncated: true })],
  [/ x{40}…/, showing({ preview: 'x'.repeat(41) })],
  [/…x+a /, holding({ valueCount: 2, values: ['a', 'b'].map((end) => ({ ...VALUE, preview: 'x'.repeat(50) + end })) })],
  [/, from eu/, showing({ region: 'eu' })],
])('inspect shows %s for a replica in that state', async (text, replica) => {
  expect(await outputOf(replica)).toMatch(text);
});

it('inspect shows the vector clock or the version, with no remarks on an ordinary value', async () => {
  expect(await outputOf(holding({}))).toMatch(
    /VECTOR CLOCK.*us-1:7 +none +one \(3 \w+\)\s+All replicas are current.\n$/s,
  );
  expect(await outputOf(holding({ version: 9 }), 'strong')).toMatch(/VERSION.*current +9 /s);
  expect(JSON.parse(await outputOf({}, 'strong', true))).toMatchObject({ key: 'cart' });
});
