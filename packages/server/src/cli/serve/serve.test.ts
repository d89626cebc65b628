import { EventEmitter } from 'node:events';
import { appendFileSync, chmodSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { hashOfToken } from '../../config/token-file.ts';
import { runCommand } from '../command-line.testing.ts';
import type { ServeOptions } from '../dependencies.ts';
import { clusterFileOf, directoryWith } from '../fixtures.testing.ts';

const SECRETS = ['a'.repeat(16), 'b'.repeat(16)];
let directory: string;
beforeEach(() => {
  directory = directoryWith({
    'cluster.yaml': `${clusterFileOf('a.example:1', 'b.example:1')}access: { tokens: [{ name: a, tokenFile: a.token, roles: [admin] }] }\n`,
    'cluster.secret': `sign-with: ${SECRETS[0]}\naccept: ${SECRETS[1]}`,
    'a.token': 'mrd_a',
  });
});

/** Serves a node that only records what happens to it. `act` sends the signals, once the node is ready or while it starts. */
async function served(act: (signals: EventEmitter) => void, { at = 'ready', isTerminal = false } = {}) {
  const events: string[] = [];
  const record = (event: string): void => {
    events.push(event);
    if (event === at) act(signals);
  };
  const signals = Object.assign(new EventEmitter(), { connected: true, disconnect: () => record('disconnect') });
  const log = (_figures: object, message: string) => record(message);
  let given: ServeOptions | undefined;
  const serve = async (options: ServeOptions) => {
    given = options;
    record('start');
    return {
      log: { info: log, warn: log, error: log },
      reloadCertificates: () => record('reload'),
      drain: async (hurry: AbortSignal) => record(hurry.aborted ? 'leave at once' : 'leave slowly'),
      stop: async () => record('stop'),
    };
  };
  await runCommand(['serve', '--node', 'us-east-2', '--console', 'off'], {
    folder: directory,
    serve,
    signals,
    isTerminal,
  });
  return { events, given };
}

describe('meridian serve', () => {
  it('gives the node its settings, all secrets and the tokens of files, and warns if others can read those', async () => {
    for (const file of ['cluster.secret', 'a.token']) chmodSync(join(directory, file), 0o640);
    const { given, events } = await served((signals) => signals.emit('SIGINT'));
    expect(given).toMatchObject({ nodeName: 'us-east-2', settings: { console: 'off' } });
    expect(given?.secrets.map((secret) => String(Buffer.from(secret)))).toEqual(SECRETS);
    expect(given?.clusterFile.access?.tokens).toMatchObject([{ sha256: hashOfToken('mrd_a') }]);
    expect(events.filter((event) => event.includes('can be read by others'))).toHaveLength(2);
  });

  it.each([
    ['SIGTERM', {}, 'leave slowly'],
    ['SIGTERM', { at: 'start' }, 'leave at once'],
    ['SIGHUP', { isTerminal: true }, 'leave at once'],
    ['disconnect', {}, 'leave at once'],
  ])('after %s with %j lets the node %s, and stops it', async (signal, options, leave) => {
    const { events } = await served((signals) => signals.emit(signal), options);
    expect(events).toEqual(['start', 'ready', 'stopping', leave, 'stop', 'disconnect']);
  });

  it('reloads the certificates after SIGHUP without a terminal, and says if that is not enough', async () => {
    const { events } = await served((signals) => {
      signals.emit('SIGHUP');
      appendFileSync(join(directory, 'cluster.yaml'), 'limits: {}\n');
      signals.emit('SIGHUP');
      signals.emit('SIGTERM');
    });
    const expected = ['reload', 'reload', expect.stringContaining('restart the node'), 'leave slowly'];
    expect(events.filter((event) => /^reload$|has changed|^leave/.test(event))).toEqual(expected);
  });

  it.each([
    [[], 2, 'name the node to run: us-east-1, us-east-2'],
    [['--node', 'us-east-3'], 2, "has no node 'us-east-3'"],
    [['--node', 'us-east-1'], 1, 'Cannot listen on a.example:1: another process uses it.'],
  ])('says why it cannot start with %j', async (flags, code, why) => {
    const serve = () =>
      Promise.reject(Object.assign(new Error(), { code: 'EADDRINUSE', address: 'a.example', port: 1 }));
    expect(await runCommand(['serve', ...flags], { folder: directory, serve })).toMatchObject({
      code,
      err: expect.stringContaining(why),
    });
  });

  it('logs an event for a fatal error', async () => {
    const logged: object[] = [];
    const record = (fields: object) => void logged.push(fields);
    const openLog = async () => ({ info: record, warn: record, error: record });
    await runCommand(['serve', '--node', 'us-east-3'], { folder: directory, openLog });
    expect(logged).toEqual([{ event: 'node.start_aborted', reason: expect.stringContaining("no node 'us-east-3'") }]);
  });

  it('reads .env only when asked, and otherwise mentions it', async () => {
    writeFileSync(join(directory, '.env'), '\ufeffMERIDIAN_NODE = us-east-3 \r\n');
    const ignored = await runCommand(['serve'], { folder: directory });
    expect(ignored.err).toMatch(/ignored without --dotenv.*name the node to run/s);
    const read = await runCommand(['serve', '--dotenv', '.env'], { folder: directory });
    expect(read.err).toMatch(/^[^\n]*has no node 'us-east-3'/);
    expect((await runCommand(['serve', '--dotenv', '.env', '--dotenv', 'b'])).err).toContain('Only one such file');
    const { events } = await served((signals) => signals.emit('SIGINT'));
    expect(events).toContainEqual(expect.stringContaining('start with --dotenv .env'));
  });

  it.each([
    [{ code: 'EADDRNOTAVAIL', address: '192.0.2.1', port: 1 }, true],
    [{ code: 'ENOTFOUND', hostname: 'a.example' }, true],
    [{ code: 'ENOTFOUND', hostname: 'database.example' }, false],
  ])('names the flags for listening only if its own address fails: %j', async (failure, isOwn) => {
    const serve = () => Promise.reject(Object.assign(new Error('failed'), failure));
    const { err } = await runCommand(['serve', '--node', 'us-east-1'], { folder: directory, serve });
    expect(err.includes('--http-listen')).toBe(isOwn);
  });
});
