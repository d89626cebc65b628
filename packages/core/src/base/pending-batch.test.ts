import { describe, expect, it } from 'vitest';
import { PendingBatch } from './pending-batch.ts';

function started() {
  const [sent, due] = [[] as number[][], new Set<() => void>()];
  const schedule = (send: () => void) => due.add(send);
  return {
    sent,
    due,
    pending: new PendingBatch<number[]>({ create: () => [], schedule, send: (batch) => sent.push(batch) }),
  };
}

describe('a pending batch', () => {
  it('is sent once, with all that was added until then', () => {
    const { sent, due, pending } = started();
    for (const item of [1, 2]) pending.open().push(item);
    expect(sent).toEqual([]);
    for (const send of due) send();
    pending.open().push(3);
    expect(sent).toEqual([[1, 2]]);
  });

  it('is not sent again after it was flushed', () => {
    const { sent, due, pending } = started();
    pending.open().push(1);
    pending.flush();
    for (const send of due) send();
    expect(sent).toEqual([[1]]);
  });
});
