import { expect, it } from 'vitest';
import { type Edit, isLegacyEdit } from './edit.ts';

const patch = Buffer.from('{}');

it('knows the edits of release 0.3.0, whose request ids leave out all later options', () => {
  const released: Edit[] = [
    { kind: 'merge', patch },
    { kind: 'touch', ttlMs: 1 },
    { kind: 'increment', by: '-2' },
  ];
  const later: Edit[] = [
    { kind: 'merge', patch, create: true },
    { kind: 'merge', patch, ttlMs: null },
    { kind: 'merge', patch, type: 'hash' },
    { kind: 'merge', patch, removeWith: '-' },
    { kind: 'increment', by: 0.5 },
    { kind: 'increment', by: '1.00000000000000001' },
    { kind: 'increment-fields', steps: patch },
  ];
  expect([...released, ...later].filter(isLegacyEdit)).toEqual(released);
});
