import { describe, expect, it } from 'vitest';
import { runCommand } from './command-line.testing.ts';

describe('meridian help and unknown commands', () => {
  it.each([['status'], ['ns'], ['namespace', 'create']])('prints the help of %s %s', async (...names) => {
    const { code, out } = await runCommand(['help', ...names]);
    expect(code).toBe(0);
    expect(out).toBe((await runCommand([...names, '--help'])).out);
    expect(out).not.toContain('First steps');
  });

  it('prints the general help if no command is named', async () => {
    expect((await runCommand(['help'])).out).toContain('First steps');
  });

  it.each([
    ['accept-loss', '(Did you mean "meridian layout accept-loss"?)'],
    ['backup accept-loss', '(Did you mean "meridian layout accept-loss"?)'],
    ['layout doctor', '(Did you mean "meridian doctor"?)'],
    ['restore', 'There is also "meridian namespace restore" or "meridian backup restore".'],
    ['jobs', '(Did you mean "meridian status --jobs"?)'],
    ['version', '(Did you mean "meridian --version"?)'],
    ['endpoint', "unknown command 'endpoint'"],
    ['status jobs', '(Did you mean --jobs?)'],
    ['status --check job', '(Did you mean --jobs?)'],
    ['status -jobs', '(Did you mean --jobs?)'],
    ['ns list json', '(Did you mean --json?)'],
    ['get json zzz', 'json, zzz.'],
    ['layout accept-loss -y', '(Did you mean --yes?)'],
    ['layout accept-loss -z', "unknown option '-z'"],
  ])('rejects "%s", and ends with: %s', async (line, end) => {
    const { code, err } = await runCommand(line.split(' '));
    expect([code, err.trimEnd().slice(-end.length)]).toEqual([2, end]);
  });

  it.each([
    [['statsu'], "meridian: unknown command 'statsu' (Did you mean status?)\n"],
    [['zzzzzzzz'], "meridian: unknown command 'zzzzzzzz'\n"],
    [['set'], `meridian: unknown command 'set' (Did you mean put?) There is also "meridian role set".\n`],
    [['scan'], "meridian: unknown command 'scan' (Did you mean list?)\n"],
    [['KEYS'], "meridian: unknown command 'KEYS' (Did you mean list?)\n"],
    [['rm'], "meridian: unknown command 'rm' (Did you mean delete?)\n"],
    [['incr'], "meridian: unknown command 'incr' (Did you mean increment?)\n"],
    [['txn'], "meridian: unknown command 'txn' (Did you mean transaction?)\n"],
    [['benchmark'], "meridian: unknown command 'benchmark' (Did you mean bench?)\n"],
    [['publish'], "meridian: unknown command 'publish'\n"],
    [['namespace', 'delete'], "meridian: unknown command 'delete' (Did you mean drop?)\n"],
    [['token', 'rm'], "meridian: unknown command 'rm' (Did you mean revoke?)\n"],
    [['role', 'create'], "meridian: unknown command 'create' (Did you mean set?)\n"],
    [['namespace', 'creat'], "meridian: unknown command 'creat' (Did you mean create?)\n"],
  ])('names the mistake in %j, as without "help"', async (names, err) => {
    const rejected = { code: 2, out: '', err };
    expect(await runCommand(['help', ...names])).toEqual(rejected);
    expect(await runCommand(names)).toEqual(rejected);
  });
});
