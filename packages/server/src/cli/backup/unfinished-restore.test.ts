// @module-tag ci

import { EventEmitter } from 'node:events';
import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { SimulatedTarget } from '../../../../../test/simulation/ports/simulated-target.ts';
import { optionsOf } from '../../node/cluster.testing.ts';
import { TWO_REGIONS } from '../../node/simulated-node.testing.ts';
import { textRecord, writeSegment } from '../../restore/segments.testing.ts';
import { type CommandOptions, runCommand } from '../command-line.testing.ts';
import { ServedNode } from '../served-node.testing.ts';

const HOUR_MS = 3_600_000;
const node = ServedNode.forEachTest();
let target: SimulatedTarget;

beforeEach(async () => {
  vi.useFakeTimers({ toFake: ['Date'], now: node.simulated.nowMs + HOUR_MS });
  onTestFinished(() => void vi.useRealTimers());
  target = new SimulatedTarget();
  await writeSegment(target, { atMs: node.simulated.nowMs - HOUR_MS }, { a: textRecord('good') });
});

const run = (line: string, options: CommandOptions = {}) =>
  runCommand(line.replaceAll("'", '').split(' ').slice(1), { openBackup: async () => target, ...options });
const restore = (flags: string, options: CommandOptions = {}) =>
  run(`meridian backup restore file:///backups ${flags} --yes`, {
    env: { MERIDIAN_ENDPOINT: node.endpoint },
    ...options,
  });
const at = (timeMs: number): string => `--at ${new Date(timeMs).toISOString()}`;
const texts = async () => [...(await node.values('default')).values()].map(({ bytes }) => bytes.toString());

/** Returns a moment that the backup has. */
const backUp = (): Promise<number> =>
  node.simulated.onCluster(async (cluster) => {
    target = cluster.simulated.backups;
    await cluster.node('us-east-1').service.backups.start({ target: 'file:///backups' }, optionsOf());
    await cluster.settle();
    return node.simulated.nowMs - 1;
  });

/** A client adds a key to a namespace that was once restored, and the backup goes on. Returns a moment before that key. */
async function makeMistake(): Promise<number> {
  await restore('--all');
  const beforeMs = await backUp();
  await node.put('b', 'mistake', 'text/plain');
  await backUp();
  return beforeMs;
}

it.each(['--resume', '--resume --replace', '--resume --at 1m'])(
  '%s does not mistake a backup that has continued for the moment of a rollback',
  async (flags) => {
    await makeMistake();
    expect(await restore(`--all ${flags}`)).toMatchObject({ code: 4, err: expect.stringContaining('time with --at') });
  },
);

it('does not call a rollback done while the added keys are there', async () => {
  const moment = at(await makeMistake());
  expect(await restore(`--all --resume ${moment}`)).toMatchObject({ code: 4 });
  expect(await restore(`--all --resume --replace ${moment}`)).toMatchObject({ code: 0 });
  expect(await texts()).toEqual(['good']);
});

it.each([
  ['SIGINT', '--all --replace --at 90m --placement us-east=1'],
  ['SIGTERM', '--namespace default --at 90m'],
])('prints at %s the command that continues %s', async (signal, flags) => {
  const [signals, kill] = [new EventEmitter(), vi.spyOn(process, 'kill').mockReturnValue(true)];
  onTestFinished(() => kill.mockRestore());
  await node.put('a', 'mistake', 'text/plain');
  await writeSegment(target, { atMs: node.simulated.nowMs + 1 }, { a: textRecord('mistake') });
  node.intercept = (_method, { pathname }) => {
    if (pathname !== '/admin/restore') return undefined;
    signals.emit(signal);
    return { status: 400, body: { code: 'INVALID_BODY', detail: 'The process has ended.' } };
  };
  const { err } = await restore(flags, { signals });
  expect(kill.mock.calls).toEqual([[process.pid, signal]]);
  const [, command = ''] = /was stopped\. To continue, run: (.*)/.exec(err) ?? [];
  node.intercept = () => undefined;
  vi.setSystemTime(Date.now() + 2 * HOUR_MS);
  expect(await run(command)).toMatchObject({ code: 0 });
  expect(await texts()).toEqual(['good']);
});

it('names a namespace that cannot be reached, and its node', async () => {
  await node.simulated.reset({ regions: TWO_REGIONS });
  await node.putNamespace('far', { placement: { 'eu-central': 1 } });
  await node.simulated.onCluster((cluster) => {
    cluster.crash('eu-central-1');
    return cluster.settle();
  });
  expect(await restore('--all --replace')).toMatchObject({
    code: 1,
    err: expect.stringMatching(/keys of far cannot be read: .* eu-central-1 cannot be reached\. Nothing was changed/),
  });
});
