import { expect, it } from 'vitest';
import { ConnectionLimits, type LimitedConnection } from './connection-limits.ts';

class FakeConnection implements LimitedConnection {
  readonly address: string;
  idleMs: number;
  isOpen = true;
  #onClose = () => {};

  constructor(idleMs: number, address = 'a') {
    this.idleMs = idleMs;
    this.address = address;
  }

  onClose(listener: () => void): void {
    this.#onClose = listener;
  }

  /** Like a socket, reports its end later. */
  destroy(): void {
    this.isOpen = false;
    queueMicrotask(this.#onClose);
  }
}

function admitted(limits: ConnectionLimits, ...connections: FakeConnection[]): FakeConnection[] {
  for (const connection of connections) limits.admit(connection);
  return connections;
}

const areOpen = (connections: readonly FakeConnection[]) => connections.map(({ isOpen }) => isOpen);

it('closes the connection that has been idle longest for a new one', () => {
  const limits = new ConnectionLimits(3, 3);
  const connections = admitted(limits, new FakeConnection(2_000), new FakeConnection(9_000), new FakeConnection(0));
  connections.push(...admitted(limits, new FakeConnection(0)));
  expect(areOpen(connections)).toEqual([true, false, true, true]);
  connections.push(...admitted(limits, new FakeConnection(0)));
  expect(areOpen(connections)).toEqual([false, false, true, true, true]);
});

it('closes the new connection if all others are in use', async () => {
  const limits = new ConnectionLimits(2, 2);
  const connections = admitted(limits, new FakeConnection(0), new FakeConnection(999), new FakeConnection(0));
  expect(areOpen(connections)).toEqual([true, true, false]);
  connections[0]?.destroy();
  await Promise.resolve();
  expect(areOpen(admitted(limits, new FakeConnection(0)))).toEqual([true]);
});

it('limits each address separately, and closes a connection of the same address', () => {
  const limits = new ConnectionLimits(10, 2);
  const others = admitted(limits, new FakeConnection(9_000, 'b'), new FakeConnection(9_000, 'b'));
  const own = admitted(limits, new FakeConnection(5_000), new FakeConnection(0), new FakeConnection(0));
  expect([areOpen(others), areOpen(own)]).toEqual([
    [true, true],
    [false, true, true],
  ]);
  expect(areOpen(admitted(limits, new FakeConnection(0)))).toEqual([false]);
});

it('does not close a connection that has been used since the last search', () => {
  const limits = new ConnectionLimits(3, 3);
  const connections = admitted(limits, ...[7_000, 8_000, 9_000].map((idleMs) => new FakeConnection(idleMs)));
  admitted(limits, new FakeConnection(0));
  (connections[1] as FakeConnection).idleMs = 0;
  admitted(limits, new FakeConnection(0));
  expect(areOpen(connections)).toEqual([false, true, false]);
});

it('limits thousands of connections', () => {
  const limits = new ConnectionLimits(1_000, 1_000);
  const idle = admitted(limits, ...Array.from({ length: 1_000 }, (_none, at) => new FakeConnection(2_000 + at)));
  const busy = admitted(limits, ...Array.from({ length: 1_500 }, () => new FakeConnection(0)));
  expect(idle.filter(({ isOpen }) => isOpen)).toEqual([]);
  expect(busy.filter(({ isOpen }) => isOpen).length).toBe(1_000);
});
