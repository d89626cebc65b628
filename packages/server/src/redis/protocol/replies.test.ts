import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ERRORS, type ErrorCode, MeridianError } from '@meridian/core/base/errors';
import { describe, expect, it } from 'vitest';
import { NotAtomic } from '../../node/service/several-keys.ts';
import { openResp } from '../resp.testing.ts';
import { toRedisError } from './replies.ts';

/** phpredis returns `false` for these, and throws for all others. */
const HIDDEN = /^(?:ERR|NOSCRIPT|NOQUORUM|NOGOODSLAVE|WRONGTYPE|BUSYGROUP|NOGROUP)/;
/** After these, go-redis, redis-py or the cluster client of ioredis sends the command again. */
const REPEATED = /^(?:TRYAGAIN|LOADING|READONLY|CLUSTERDOWN|MASTERDOWN|NOREPLICAS|MOVED|ASK) /;

const CODES = Object.keys(ERRORS) as ErrorCode[];
const textOf = (code: ErrorCode): string => toRedisError(new MeridianError(code, 'Why.'))?.message ?? 'ERR';
const beginning = (text: string) => expect.stringMatching(`^${text}`);

describe("Meridian's own errors", () => {
  it('are raised by phpredis', () => {
    expect(CODES.map(textOf).filter((text) => HIDDEN.test(text))).toEqual([]);
  });

  it('are not given the word ERR by any command', () => {
    const frontEnd = join(import.meta.dirname, '..');
    const hiding = readdirSync(frontEnd, { recursive: true, encoding: 'utf8' })
      .filter((file) => /(?<!\.test)\.ts$/.test(file))
      .flatMap((file) => readFileSync(join(frontEnd, file), 'utf8').match(/['"`]ERR .*/g) ?? [])
      .filter((line) => line.includes('Meridian') || CODES.some((code) => line.includes(code)));
    expect(hiding).toEqual([]);
  });

  it('make a client repeat a command only if nothing was written', () => {
    expect(textOf('QUORUM_UNAVAILABLE')).toBe('TRYAGAIN QUORUM_UNAVAILABLE: Why.');
    expect(textOf('OUTCOME_UNKNOWN')).toBe('OUTCOME_UNKNOWN Why.');
    expect(CODES.filter((code) => ERRORS[code].retry === 'check' && REPEATED.test(textOf(code)))).toEqual([]);
  });

  it('do not ask to try again when a command has written some of its keys', async () => {
    const { connect, service } = await openResp();
    const { keyValues } = service;
    service.severalKeys.commit = () => Promise.reject(new NotAtomic('placement', 'Why.'));
    const remove = keyValues.delete.bind(keyValues);
    keyValues.delete = (...args) =>
      args[1].startsWith('far') ? Promise.reject(new MeridianError('REPLICA_UNAVAILABLE', 'Why.')) : remove(...args);
    expect([await connect().send('DEL far1 far2'), await connect().send('DEL far1 near')]).toEqual([
      beginning('-TRYAGAIN '),
      beginning('-OUTCOME_UNKNOWN '),
    ]);
  });

  it('come while a transaction is queued', async () => {
    const client = (await openResp()).connect();
    for (const command of ['LPUSH a b', 'JSON.SET a $ 1', 'CLIENT TRACKING on', 'MSET b 1 \xff 2'])
      expect(await client.pipeline('MULTI', 'SET a 1', command, 'EXEC', 'GET a')).toEqual([
        '+OK',
        '+QUEUED',
        beginning('-(?:UNSUPPORTED|INVALID_KEY) '),
        beginning('-EXECABORT '),
        null,
      ]);
  });

  it('are as in Redis where clients probe', async () => {
    const client = (await openResp()).connect();
    expect(await client.pipeline('CLUSTER SLOTS', 'CLIENT CAPA redirect')).toEqual([
      beginning('-ERR unknown command '),
      beginning('-ERR unknown subcommand '),
    ]);
  });

  it('are logged once for each kind', async () => {
    const { connect, logged } = await openResp();
    for (const client of [connect(), connect()])
      await client.pipeline('LPUSH a b', 'ZADD a 1 b', ['GET', '\xff'], 'SET a', 'LPUSH c d');
    expect(logged.map((line) => /"kind":"(\w+)"/.exec(line)?.[1])).toEqual(['lpush', 'zadd', 'INVALID_KEY']);
  });
});
