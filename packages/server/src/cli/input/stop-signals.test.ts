import { EventEmitter } from 'node:events';
import { expect, it, onTestFinished, vi } from 'vitest';
import { beforeSignalExit, onParentGone } from './stop-signals.ts';

it('calls back when the IPC channel of the given process closes, and ignores other channels', () => {
  const calls: string[] = [];
  const channel = { unref: () => calls.push('unref') };
  // This process has an IPC channel itself, to the test runner.
  onParentGone(new EventEmitter(), () => calls.push('no channel'));
  const signals = Object.assign(new EventEmitter(), { connected: true, channel });
  onParentGone(signals, () => calls.push('gone'));
  signals.emit('disconnect');
  expect(calls).toEqual(['unref', 'gone']);
});

it('cleans up everything, and then lets no other listener keep the process alive', () => {
  const signals = new EventEmitter().on('SIGTERM', () => undefined);
  const calls: string[] = [];
  const note = (call: string): true => {
    calls.push(`${call}, ${signals.listenerCount('SIGTERM') > 0 ? 'caught' : 'fatal'}`);
    return true;
  };
  const kill = vi.spyOn(process, 'kill').mockImplementation(() => note('signal'));
  onTestFinished(() => kill.mockRestore());
  beforeSignalExit(signals, () => note('folder'));
  beforeSignalExit(signals, () => note('released'))();
  beforeSignalExit(signals, () => note('cursor'));
  signals.emit('SIGTERM');
  expect(calls).toEqual(['folder, caught', 'cursor, caught', 'signal, fatal']);
});

it('exits as the first process of a container, which its own signal does not end', () => {
  const [signals, exit] = [new EventEmitter(), vi.fn()];
  beforeSignalExit(signals, () => undefined);
  vi.stubGlobal('process', { pid: 1, kill: vi.fn(), exit });
  try {
    signals.emit('SIGTERM');
  } finally {
    vi.unstubAllGlobals();
  }
  expect(exit).toHaveBeenCalledWith(143);
});
