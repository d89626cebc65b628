import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { readSettings } from './read-settings.ts';
import type { SettingName } from './settings.ts';

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'meridian-settings-'));
});
afterEach(() => rmSync(directory, { recursive: true }));

const read = (names: readonly SettingName[], flags: object = {}, env: Record<string, string> = {}) =>
  readSettings(names, { flags, env, workingDirectory: directory });
const yaml = (text: string) => writeFileSync(join(directory, 'meridian.yaml'), text);

describe('settings', () => {
  it('come from the flag, then the variable, then the file, then the default', () => {
    expect(read(['requestTimeoutMs']).requestTimeoutMs).toBe(5_000);
    yaml('request-timeout-ms: 100');
    expect(read(['requestTimeoutMs']).requestTimeoutMs).toBe(100);
    expect(read(['requestTimeoutMs'], {}, { MERIDIAN_REQUEST_TIMEOUT_MS: '200' }).requestTimeoutMs).toBe(200);
    expect(
      read(['requestTimeoutMs'], { requestTimeoutMs: '300' }, { MERIDIAN_REQUEST_TIMEOUT_MS: '200' }).requestTimeoutMs,
    ).toBe(300);
  });

  it('are typed', () => {
    yaml('value-bytes-max: 1MiB\nwan-lab: true\nregions: [us-east, eu-west]\n');
    expect(read(['valueBytesMax', 'wanLab', 'regions', 'node'])).toEqual({
      valueBytesMax: 1_048_576,
      wanLab: true,
      regions: ['us-east', 'eu-west'],
      node: undefined,
    });
  });

  it('ignore an empty variable', () => {
    expect(read(['endpoint'], {}, { MERIDIAN_ENDPOINT: '' }).endpoint).toBe('http://127.0.0.1:8001');
    yaml('endpoint: http://127.0.0.1:9');
    expect(read(['endpoint'], {}, { MERIDIAN_CONFIG: '' }).endpoint).toBe('http://127.0.0.1:9');
  });

  it('ignore variables of other programs with the same prefix', () => {
    const others = { MERIDIAN_URL: 'x', MERIDIAN_PORT: 'tcp://10.0.0.1:8001', MERIDIAN_SERVICE_HOST: '10.0.0.1' };
    expect(read(['endpoint'], {}, others).endpoint).toBe('http://127.0.0.1:8001');
  });

  it.each(['EAST', 'BLUE', 'BASE', 'HTTP'])('ignore what Kubernetes sets for the Service meridian-%s', (name) => {
    const links = {
      [`MERIDIAN_${name}_PORT`]: 'tcp://10.0.0.1:8001',
      [`MERIDIAN_${name}_SERVICE_HOST`]: '10.0.0.1',
      [`MERIDIAN_${name}_SERVICE_PORT_HTTP`]: '8001',
      [`MERIDIAN_${name}_PORT_8001_TCP_PORT`]: '8001',
    };
    expect(read(['basePort'], {}, links)).toEqual(read(['basePort'], {}, {}));
    expect(() => read(['basePort'], {}, { ...links, MERIDIAN_BAST_PORT: '8101' })).toThrow('MERIDIAN_BASE_PORT');
  });

  it.each([
    ['localhost:8002', 'http://localhost:8002'],
    ['[::1]:8002/', 'http://[::1]:8002'],
    ['https://a.example/', 'https://a.example'],
  ])('take %s for an endpoint', (given, endpoint) => {
    expect(read(['endpoint'], { endpoint: given }).endpoint).toBe(endpoint);
  });

  it.each([
    [
      {},
      { MERIDIAN_ENDPONT: 'x' },
      '',
      "MERIDIAN_ENDPONT: there is no such setting, did you mean 'MERIDIAN_ENDPOINT'?",
    ],
    [{}, {}, 'log-levl: info', "meridian.yaml: log-levl: there is no such setting, did you mean 'log-level'?"],
    [
      {},
      {},
      'log-level: loud',
      "meridian.yaml: log-level: expected one of fatal, error, warn, info, debug, trace, silent, found 'loud'",
    ],
    [{}, {}, 'log-level: { a: 1 }', 'meridian.yaml: log-level: expected one of'],
    [{}, {}, 'endpoint: *nowhere', 'meridian.yaml: Unresolved alias'],
    [{}, {}, 'a list', 'meridian.yaml: expected a mapping of settings'],
    [
      { requestTimeoutMs: '1e3' },
      {},
      '',
      "--request-timeout-ms: expected a whole number from 10 to 30000, found '1e3'",
    ],
    [
      { valueBytesMax: '9GiB' },
      {},
      '',
      "--value-bytes-max: expected bytes, KiB, MiB or GiB, from 1KiB to 64MiB, found '9GiB'",
    ],
    [{ endpoint: 'localhost' }, {}, '', "--endpoint: expected an http or https URL, or HOST:PORT, found 'localhost'"],
    [{ regions: 'a,a' }, {}, '', '--regions: expected different names of regions'],
    [{}, { MERIDIAN_CONFIG: 'other.yaml' }, '', 'other.yaml: there is no such settings file'],
  ])('stop with one line for %j %j %s', (flags, env, file, expected) => {
    yaml(file);
    const act = () =>
      read(['requestTimeoutMs', 'valueBytesMax', 'endpoint', 'regions'], flags, env as Record<string, string>);
    expect(act).toThrow(
      expect.objectContaining({ name: 'SettingError', message: expect.stringContaining(expected) as string }),
    );
    expect(act).not.toThrow(/\n/);
  });
});
