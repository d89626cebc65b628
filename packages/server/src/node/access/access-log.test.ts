import { describe, expect, it } from 'vitest';
import { ProcessClock, VirtualTime } from '../../../../../test/simulation/ports/virtual-time.ts';
import { AccessLog } from './access-log.ts';

interface Line {
  readonly event?: string;
  readonly message: string;
  readonly client?: string;
  readonly refusalsNotLogged?: number;
}

function open(mode: 'enforce' | 'log' = 'enforce') {
  const lines: Line[] = [];
  const write = (fields: object, message: string) => void lines.push({ message, ...fields });
  const time = new VirtualTime();
  const log = new AccessLog({ debug: write, info: write, warn: write, error: write }, new ProcessClock(time, 0), mode);
  return { lines, time, log };
}

describe('the log of rejections', () => {
  it('counts those of a client after the first lines', async () => {
    const { lines, time, log } = open();
    for (let at = 0; at < 1_000; at++) log.logRejection('unknown', { requestId: `r${at}`, address: '10.0.0.1' });
    log.logRejection('token shop', { requestId: 's', address: '10.0.0.2' }, { verb: 'read', namespace: 'default' });
    expect(lines).toHaveLength(11);
    expect(lines.at(-1)).toMatchObject({ client: 'token shop', verb: 'read', namespace: 'default' });
    await time.run(() => time.nowMs >= 10_000);
    expect(lines.slice(11)).toEqual([
      {
        event: 'audit.denials_suppressed',
        message: 'more refusals',
        client: 'unknown',
        address: '10.0.0.1',
        refusalsNotLogged: 990,
      },
    ]);
    log.logRejection('unknown', { requestId: 'next', address: '10.0.0.1' });
    expect(lines.at(-1)).toMatchObject({ event: 'audit.denied', message: 'access refused', requestId: 'next' });
  });

  it('says that a request would be refused if permissions are not enforced', () => {
    const { lines, log } = open('log');
    log.logRejection('anonymous', { requestId: 'r' });
    expect(lines).toMatchObject([{ event: 'audit.would_deny' }]);
  });

  it('has no line breaks from clients', () => {
    const { lines, log } = open();
    log.logRejection('anonymous', { requestId: 'r' }, { verb: 'read', namespace: `a\n12:00 info ${'x'.repeat(100)}` });
    expect(lines).toMatchObject([{ namespace: `a?12:00?info?${'x'.repeat(51)}` }]);
  });

  it('counts those from many addresses in one line', () => {
    const { lines, log } = open();
    for (let at = 0; at < 1_000; at++)
      log.logRejection('unknown', { requestId: 'r', address: `10.0.${at >> 8}.${at & 255}` });
    expect(lines).toHaveLength(100);
    log.stop();
    expect(lines.slice(100)).toEqual([
      { event: 'audit.denials_suppressed', message: 'more refusals', client: 'others', refusalsNotLogged: 900 },
    ]);
  });
});

it('does not log a token that was given instead of a name', () => {
  const { lines, log } = open();
  const token = `mrd_${'x'.repeat(43)}`;
  log.logAction({ requestId: 'r' }, 'token admin', 'revoke token', token, 'failed');
  log.logRejection('token shop', { requestId: 's' }, { verb: 'read', namespace: `${'n'.repeat(30)}${token}` });
  expect(lines).toMatchObject([{ target: 'mrd_...' }, { namespace: `${'n'.repeat(30)}mrd_...` }]);
});
