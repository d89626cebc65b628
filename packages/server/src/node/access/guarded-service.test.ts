import type { Verb } from '@meridian/core/cluster/access/grants';
import { permissionsOf } from '@meridian/core/cluster/access/permissions';
import { describe, expect, it } from 'vitest';
import { ProcessClock, VirtualTime } from '../../../../../test/simulation/ports/virtual-time.ts';
import { codeOf, optionsOf } from '../cluster.testing.ts';
import type { Service } from '../service/service.ts';
import { SimulatedNode } from '../simulated-node.testing.ts';
import { AccessLog } from './access-log.ts';
import { guardedService } from './guarded-service.ts';

const node = await SimulatedNode.start();

/** `http/denial.test.ts` shows what clients without any permission get. These have some of the permissions that a call needs. */
function serviceWith(...verbs: readonly Verb[]): Service {
  const ignore = (): void => undefined;
  const log = { debug: ignore, info: ignore, warn: ignore, error: ignore };
  const permissions = permissionsOf([{ verbs, namespace: 'default', prefix: 'a/' }]);
  const client = { name: 'test', roles: [], isAuthenticated: true, permissions };
  const accessLog = new AccessLog(log, new ProcessClock(new VirtualTime(), 0), 'enforce');
  return guardedService(node.service, client, 'enforce', accessLog);
}

/** Rejections are thrown at once, others come with the promise. */
const outcomeOf = (act: () => Promise<unknown>) => codeOf((async () => act())());

describe('a client with some of the permissions that a call needs', () => {
  it('lists keys without their values if it may not read', async () => {
    const list = (service: Service, withBodies?: boolean) =>
      outcomeOf(() => service.listing.list('default', { prefix: 'a/', limit: 1, withBodies }, optionsOf()));
    expect(await list(serviceWith('list'), false)).toBe('no error');
    expect(await list(serviceWith('list'), true)).toBe('FORBIDDEN');
    expect(await list(serviceWith('list'))).toBe('FORBIDDEN');
    expect(await list(serviceWith('read'), false)).toBe('FORBIDDEN');
    expect(await list(serviceWith('list', 'read'))).toBe('no error');
  });

  it('deletes by prefix only if it may both list and delete there', async () => {
    const remove = (service: Service, prefix = 'a/') =>
      outcomeOf(() => service.listing.deletePage('default', { prefix, limit: 1 }, optionsOf()));
    expect(await remove(serviceWith('list'))).toBe('FORBIDDEN');
    expect(await remove(serviceWith('delete'))).toBe('FORBIDDEN');
    expect(await remove(serviceWith('list', 'delete'))).toBe('no error');
    expect(await remove(serviceWith('list', 'delete'), 'a')).toBe('FORBIDDEN');
  });

  it('is rejected up front for whatever would be rejected later', async () => {
    const asked = [
      { verb: 'read', namespace: 'default', key: 'a/1' },
      { somewhereIn: 'default' },
      { somewhereIn: 'default', verb: 'read' },
      { verb: 'read', namespace: 'default', key: 'b/1' },
      { somewhereIn: 'other' },
      { somewhereIn: 'default', verb: 'write' },
      { verb: 'admin' },
    ] as const;
    const service = serviceWith('read');
    const outcomes = asked.map((wanted) => outcomeOf(async () => service.checkAhead(wanted, optionsOf())));
    expect(await Promise.all(outcomes)).toEqual([...Array(3).fill('no error'), ...Array(4).fill('FORBIDDEN')]);
  });

  it('learns what it may do', () => {
    const allowed = [{ verbs: ['read'], namespace: 'default', prefix: 'a/' }];
    expect(serviceWith('read').access.grants(optionsOf())).toEqual(allowed);
  });

  it('restores no value from the ledger unless it may both read and write', async () => {
    const restore = (service: Service) =>
      outcomeOf(() => service.ledger.restore('default', 'a/b', 'us-1.x:1', optionsOf()));
    expect(await restore(serviceWith('read'))).toBe('FORBIDDEN');
    expect(await restore(serviceWith('write'))).toBe('FORBIDDEN');
    expect(await restore(serviceWith('read', 'write'))).toBe('LEDGER_ENTRY_NOT_FOUND');
  });
});
