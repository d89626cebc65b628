import { expect, it } from 'vitest';
import { type Edit, hasShortFingerprint } from './edit.ts';

const patch = Buffer.from('{}');

it('gives the short fingerprint to touches, whole steps and merges without options', () => {
  const short: Edit[] = [
    { kind: 'merge', patch },
    { kind: 'touch', ttlMs: 1 },
    { kind: 'increment', by: '-2' },
  ];
  const long: Edit[] = [
    { kind: 'merge', patch, create: true },
    { kind: 'merge', patch, ttlMs: null },
    { kind: 'merge', patch, type: 'hash' },
    { kind: 'merge', patch, removeWith: '-' },
    { kind: 'increment', by: 0.5 },
    { kind: 'increment', by: '1.00000000000000001' },
    { kind: 'increment-fields', steps: patch },
  ];
  expect([...short, ...long].filter(hasShortFingerprint)).toEqual(short);
});
