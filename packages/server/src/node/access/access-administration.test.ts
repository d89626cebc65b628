// @module-tag ci

import type { MeridianError } from '@meridian/core/base/errors';
import type { NodeName } from '@meridian/core/base/ids';
import type { AccessRules } from '@meridian/core/cluster/access/access-rules';
import {
  type AccessDefinition,
  NO_ACCESS_DEFINITION,
  type StoredToken,
} from '@meridian/core/cluster/definitions/access-definition';
import { describe, expect, it } from 'vitest';
import { SeededRandom } from '../../../../../test/simulation/ports/seeded-random.ts';
import { sha256 } from '../../adapters/system/sha256.ts';
import { codeOf, onCluster, optionsOf, type Regions, type TestCluster, THREE_REGIONS } from '../cluster.testing.ts';
import { ROLES_MAX, TOKENS_MAX } from '../runtime/limits.ts';
import type { Identity, Service } from '../service/service.ts';
import { isAccept, isReadResult } from '../strong/registers/register-messages.testing.ts';
import { AccessAdministration } from './access-administration.ts';

const RULES: AccessRules = {
  mode: 'enforce',
  tokens: [{ name: 'admin', sha256: sha256('mrd_admin'), roles: ['admin'] }],
  roles: new Map([['of-file', [{ verbs: ['read'], namespace: 'a', prefix: '' }]]]),
  anonymous: [],
};
const NODES = ['us-1', 'eu-1', 'ap-1'];
/** After this time, a revoked token works in no region that can be reached. */
const REVOKED_MS_MAX = 5_000;

const onClosed = (play: (cluster: TestCluster) => Promise<void>, regions: Regions = THREE_REGIONS, rules = RULES) =>
  onCluster(regions, play, ({ simulated }) => {
    simulated.accessRules = rules;
  });

const serviceFor = (cluster: TestCluster, node: string, secret: string) =>
  (cluster.node(node).access.identify(`Bearer ${secret}`) as Identity).service;
const admin = (cluster: TestCluster, node = 'us-1') => serviceFor(cluster, node, 'mrd_admin') as Service;
/** The nodes that accept the token. */
const accepting = (cluster: TestCluster, secret: string, nodes: readonly string[] = NODES) =>
  nodes.filter((node) => serviceFor(cluster, node, secret) !== undefined);

describe('a token that was created while the cluster runs', () => {
  it('works at all nodes at once, until it is revoked at any of them', () =>
    onClosed(async (cluster) => {
      const { token, secret } = await admin(cluster).access.createToken('shop', ['writer'], null, optionsOf());
      expect(secret).toMatch(/^mrd_[\w-]{43}$/);
      expect(accepting(cluster, secret)).toEqual(NODES);
      expect(admin(cluster, 'ap-1').access.tokens(optionsOf())).toEqual([
        { id: 'admin', name: 'admin', roles: ['admin'], expiresAtMs: null },
        { id: token.id, name: 'shop', roles: ['writer'], expiresAtMs: null },
      ]);
      await admin(cluster, 'eu-1').access.revokeToken(token.id, optionsOf());
      expect(accepting(cluster, secret)).toEqual([]);
      expect(await codeOf(admin(cluster).access.revokeToken(token.id, optionsOf()))).toBe('TOKEN_NOT_FOUND');
    }));

  it('is said to work still, with its id, to whoever tries to revoke it by its name or secret', () =>
    onClosed(async (cluster) => {
      const { access } = admin(cluster);
      const { token, secret } = await access.createToken('shop', ['writer'], null, optionsOf());
      await expect(access.revokeToken('shop', optionsOf())).rejects.toThrow(
        new RegExp(`still works.*revoke ${token.id}`),
      );
      await expect(access.revokeToken(secret, optionsOf())).rejects.toThrow(
        `Nothing was revoked: this is the secret of a token that still works. Revoke it by its id: "meridian token revoke ${token.id}".`,
      );
      expect(accepting(cluster, secret)).toEqual(NODES);
      await access.revokeToken(token.id, optionsOf());
      await expect(access.revokeToken('shop', optionsOf())).rejects.toThrow('was revoked before');
    }));

  it('is named if nobody has got its text, so that it can be revoked', () =>
    onClosed(async (cluster) => {
      let isProposed = false;
      cluster.passes = (from, to, message) => {
        if (from === 'us-1' && isAccept(message)) isProposed = true;
        return !(isProposed && to === 'us-1' && isReadResult(message));
      };
      const lost = admin(cluster).access.createToken('shop', ['writer'], null, optionsOf({ timeoutMs: 300 }));
      const failure = await lost.catch((error: MeridianError) => error);
      expect(failure).toMatchObject({ code: 'OUTCOME_UNKNOWN' });
      cluster.passes = () => true;
      await cluster.settle();
      const id = String((failure as MeridianError).figures.id);
      expect(admin(cluster).access.tokens(optionsOf())).toContainEqual(expect.objectContaining({ id, name: 'shop' }));
      await admin(cluster).access.revokeToken(id, optionsOf());
    }));

  it('works in a region that is cut off when it is revoked, and stops within 5 s once the region can be reached', () =>
    onClosed(async (cluster) => {
      const { token, secret } = await admin(cluster).access.createToken('shop', ['writer'], null, optionsOf());
      for (const node of ['us-1', 'eu-1']) cluster.split(node, 'ap-1');
      await cluster.settle();
      await admin(cluster).access.revokeToken(token.id, optionsOf());
      const later = await admin(cluster).access.createToken('later', ['writer'], null, optionsOf());
      expect(accepting(cluster, secret)).toEqual(['ap-1']);
      expect(accepting(cluster, later.secret)).toEqual(['us-1', 'eu-1']);
      cluster.heal();
      await cluster.time.sleep(REVOKED_MS_MAX);
      expect(accepting(cluster, secret)).toEqual([]);
      expect(accepting(cluster, later.secret)).toEqual(NODES);
    }));

  it('stops at a node that was down, before the node has all other changes', () =>
    onClosed(async (cluster) => {
      const { token, secret } = await admin(cluster).access.createToken('shop', ['writer'], null, optionsOf());
      cluster.crash('ap-1');
      await cluster.settle();
      for (let at = 0; at < 2_000; at++) await cluster.put('us-1', `k${at}`, 'x'.repeat(500));
      await admin(cluster).access.revokeToken(token.id, optionsOf());
      await cluster.start('ap-1');
      await cluster.time.sleep(REVOKED_MS_MAX);
      expect(await cluster.get('ap-1', 'k1999'), 'the test needs more changes').toEqual([]);
      expect(accepting(cluster, secret)).toEqual([]);
    }));

  it('stops at a node that was suspended', () =>
    onClosed(async (cluster) => {
      const { token, secret } = await admin(cluster).access.createToken('shop', ['writer'], null, optionsOf());
      const { clock } = cluster.member('ap-1').process ?? {};
      clock?.pause();
      await admin(cluster).access.revokeToken(token.id, optionsOf());
      clock?.resume();
      await cluster.time.sleep(REVOKED_MS_MAX);
      expect(accepting(cluster, secret)).toEqual([]);
    }));

  it('is known to a node whose disk was replaced', () =>
    onClosed(async (cluster) => {
      const { secret } = await admin(cluster).access.createToken('shop', ['writer'], null, optionsOf());
      cluster.wipe('ap-1');
      await cluster.start('ap-1');
      await cluster.settle();
      expect(accepting(cluster, secret)).toEqual(NODES);
    }));

  it('expires', () =>
    onClosed(async (cluster) => {
      const { secret } = await admin(cluster).access.createToken('shop', ['writer'], 60, optionsOf());
      await cluster.time.sleep(59_000);
      expect(accepting(cluster, secret)).toEqual(NODES);
      await cluster.time.sleep(1_500);
      expect(accepting(cluster, secret)).toEqual([]);
      expect(admin(cluster).access.tokens(optionsOf())).toHaveLength(1);
    }));

  it('is not created or revoked without a majority', () =>
    onClosed(async (cluster) => {
      const { token, secret } = await admin(cluster).access.createToken('shop', ['writer'], null, optionsOf());
      for (const node of ['us-1', 'eu-1']) cluster.split(node, 'ap-1');
      await cluster.settle();
      const alone = admin(cluster, 'ap-1');
      expect(await codeOf(alone.access.revokeToken(token.id, optionsOf()))).toBe('QUORUM_UNAVAILABLE');
      expect(await codeOf(alone.access.createToken('x', [], null, optionsOf()))).toBe('QUORUM_UNAVAILABLE');
      expect(accepting(cluster, secret)).toEqual(NODES);
    }));
});

describe('a token that a node does not know', () => {
  const identify = async (cluster: TestCluster, node: string, secret: string) => {
    const identity = await cluster.node(node).access.identify(`Bearer ${secret}`);
    if (identity.service) return 'accepted';
    return cluster.node(node).access.rejectCredentials(identity, { requestId: 'r' }).code;
  };
  const UNKNOWN = `mrd_${'x'.repeat(43)}`;

  it('is looked up in other stores while its own is empty, and not rejected for good if they cannot be reached', () =>
    onClosed(async (cluster) => {
      const { secret } = await admin(cluster).access.createToken('shop', ['writer'], null, optionsOf());
      cluster.wipe('ap-1');
      for (const node of ['us-1', 'eu-1']) cluster.split(node, 'ap-1');
      await cluster.start('ap-1');
      expect(await identify(cluster, 'ap-1', secret)).toBe('REPLICA_UNAVAILABLE');
      await cluster.settle();
      expect(await identify(cluster, 'ap-1', secret)).toBe('REPLICA_UNAVAILABLE');
      cluster.heal();
      while (!cluster.simulated.network.link('ap-1' as NodeName, 'us-1' as NodeName).isUp) await cluster.time.sleep(10);
      await cluster.time.sleep(1_000);
      expect(await identify(cluster, 'ap-1', secret)).toBe('accepted');
      expect(await identify(cluster, 'ap-1', UNKNOWN)).toBe('UNAUTHENTICATED');
    }));

  it('is looked up if it was created while the node was cut off', () =>
    onClosed(async (cluster) => {
      for (const node of ['us-1', 'eu-1']) cluster.split(node, 'ap-1');
      await cluster.settle();
      const { secret } = await admin(cluster).access.createToken('shop', ['writer'], null, optionsOf());
      expect(await identify(cluster, 'us-1', secret)).toBe('accepted');
      expect(await identify(cluster, 'ap-1', secret)).toBe('REPLICA_UNAVAILABLE');
      expect(await identify(cluster, 'ap-1', 'no-created-token')).toBe('UNAUTHENTICATED');
    }));

  it('makes the node ask others once a second at most', () =>
    onClosed(async (cluster) => {
      let questions = 0;
      cluster.passes = (from, _to, message) => {
        if (from === 'us-1' && message.kind === 'request') questions++;
        return true;
      };
      const responses = Array.from({ length: 500 }, () => identify(cluster, 'us-1', UNKNOWN));
      expect(new Set(await Promise.all(responses))).toEqual(new Set(['UNAUTHENTICATED']));
      expect(questions).toBeLessThan(10);
    }));
});

describe('a role', () => {
  const grants = [{ verbs: ['read'], namespace: 'default', prefix: 'shop/' }] as const;

  it('gives its tokens other permissions at once when it changes, and stays while one has it', () =>
    onClosed(async (cluster) => {
      expect(await admin(cluster).access.putRole('shop', grants, optionsOf())).toEqual({ isNew: true });
      const { token, secret } = await admin(cluster).access.createToken('shop', ['shop'], null, optionsOf());
      const read = async () => serviceFor(cluster, 'eu-1', secret)?.keyValues.get('default', 'shop/a', optionsOf());
      expect(await codeOf(read())).toBe('no error');
      expect(await admin(cluster).access.putRole('shop', [], optionsOf())).toEqual({ isNew: false });
      expect(await codeOf(read())).toBe('FORBIDDEN');
      expect(await codeOf(admin(cluster).access.deleteRole('shop', optionsOf()))).toBe('ACCESS_CONFLICT');
      await admin(cluster).access.revokeToken(token.id, optionsOf());
      await admin(cluster).access.deleteRole('shop', optionsOf());
      expect(await codeOf(admin(cluster).access.deleteRole('shop', optionsOf()))).toBe('ROLE_NOT_FOUND');
    }));

  it('must exist before a token can have it', () =>
    onClosed(
      async (cluster) => {
        const create = (role: string) => codeOf(admin(cluster).access.createToken('x', [role], null, optionsOf()));
        expect([await create('none'), await create('constructor')]).toEqual(['INVALID_BODY', 'INVALID_BODY']);
        expect([await create('of-file'), await create('reader')]).toEqual(['no error', 'no error']);
      },
      { us: 1 },
    ));

  it('or a token of the cluster file is changed only there', () =>
    onClosed(
      async (cluster) => {
        const service = admin(cluster);
        const rejected = [
          service.access.revokeToken('admin', optionsOf()),
          service.access.putRole('of-file', [], optionsOf()),
          service.access.deleteRole('admin', optionsOf()),
        ];
        expect(await Promise.all(rejected.map(codeOf))).toEqual(Array(3).fill('ACCESS_CONFLICT'));
      },
      { us: 1 },
    ));
});

describe('a new cluster', () => {
  /** All nodes with empty disks, as soon as they say that they are ready. */
  async function startAnew(cluster: TestCluster, nodes: readonly string[]): Promise<void> {
    for (const node of nodes) cluster.wipe(node);
    await Promise.all(nodes.map((node) => cluster.start(node)));
    while (!nodes.every((node) => cluster.node(node).service.status.isReady())) await cluster.time.sleep(10);
  }

  it.each<[string, Regions, readonly string[]]>([
    ['of one node', { us: 1 }, ['us-1']],
    ['of three regions', THREE_REGIONS, NODES],
  ])('%s serves its first requests for a token, a quota and a layout', (_what, regions, nodes) =>
    onClosed(async (cluster) => {
      const first: readonly ((service: Service) => Promise<unknown>)[] = [
        (service) => service.access.createToken('first', ['writer'], null, optionsOf()),
        (service) => service.namespaces.put('first', { quotaBytes: 1_000_000 }, optionsOf()),
        (service) => service.layout.agreed(optionsOf()),
        async (service) => {
          const { version } = await service.layout.plan(undefined, optionsOf());
          await service.layout.change(undefined, version, optionsOf());
        },
      ];
      for (const ask of first) {
        await startAnew(cluster, nodes);
        for (const node of nodes) expect(await codeOf(ask(admin(cluster, node)))).toBe('no error');
      }
    }, regions),
  );
});

describe('tokens cannot be created', () => {
  it('on an open cluster, because anybody could make one that works after the cluster was closed', () =>
    onCluster({ us: 1 }, async (cluster) => {
      expect(await codeOf(cluster.node('us-1').service.access.createToken('x', ['admin'], null, optionsOf()))).toBe(
        'ACCESS_CONFLICT',
      );
    }));

  it('without permission in mode "log", for the same reason', () =>
    onClosed(
      async (cluster) => {
        const anybody = (cluster.node('us-1').access.identify(undefined) as Identity).service as Service;
        expect(await codeOf((async () => anybody.access.createToken('x', ['admin'], null, optionsOf()))())).toBe(
          'UNAUTHENTICATED',
        );
        await anybody.namespaces.put('allowed', {}, optionsOf());
        await admin(cluster).access.createToken('x', ['admin'], null, optionsOf());
      },
      { us: 1 },
      { ...RULES, mode: 'log' },
    ));
});

describe('the stored tokens and roles', () => {
  const tokenOf = (id: string, more = {}): StoredToken => ({
    id,
    name: id,
    sha256: id,
    roles: [],
    expiresAtMs: null,
    ...more,
  });
  const roleOf = (name: string) => ({ name, grants: [] });

  /** The administration of a cluster that has these, without nodes. The time is 100. */
  function storing(access: AccessDefinition): AccessAdministration {
    const catalog = { access };
    const change = async (_name: string, _options: unknown, next: (found: AccessDefinition) => AccessDefinition) => {
      catalog.access = next(catalog.access);
    };
    const context = { catalog, clusterClock: { wallMs: () => 100 } };
    return new AccessAdministration(context as never, { change } as never, {
      accessRules: RULES,
      random: new SeededRandom(1),
      sha256,
    });
  }

  it('are limited in number, and expired tokens make room', async () => {
    const access = storing({
      tokens: Array.from({ length: TOKENS_MAX }, (_none, at) => tokenOf(`${at}`, { expiresAtMs: 100 + at })),
      roles: Array.from({ length: ROLES_MAX - 1 }, (_none, at) => roleOf(`${at}`)),
    });
    for (const [name, code] of [
      ['last', 'no error'],
      ['more', 'ACCESS_CONFLICT'],
    ] as const) {
      expect(await codeOf(access.createToken(name, [], null, optionsOf()))).toBe(code);
      expect(await codeOf(access.putRole(name, [], optionsOf()))).toBe(code);
    }
  });

  it('get from a backup only what is missing and has not expired', async () => {
    const access = storing({ tokens: [tokenOf('kept')], roles: [roleOf('kept')] });
    const known = [tokenOf('kept', { sha256: 'other' }), tokenOf('renamed', { sha256: 'kept' })];
    const tokens = [...known, tokenOf('over', { expiresAtMs: 100 }), tokenOf('new'), tokenOf('new')];
    const roles = ['kept', 'admin', 'of-file', 'new', 'new'].map(roleOf);
    expect(await access.restore({ tokens, roles }, optionsOf())).toEqual({ roles: 1, tokens: 1 });
    expect(access.tokens().map(({ id }) => id)).toEqual(['admin', 'kept', 'new']);
  });

  it('get no revoked token back, however often a backup is restored', async () => {
    const backup = { tokens: [tokenOf('leaked'), tokenOf('lost')], roles: [] };
    const access = storing({ tokens: [tokenOf('leaked')], roles: [] });
    await access.revokeToken('leaked', optionsOf());
    for (const tokens of [1, 0]) expect(await access.restore(backup, optionsOf())).toEqual({ roles: 0, tokens });
    expect(access.tokens().map(({ id }) => id)).toEqual(['admin', 'lost']);
  });

  it('get no token from a backup without its role', async () => {
    const backup = { tokens: [tokenOf('new', { roles: ['missing'] })], roles: [] };
    expect(await codeOf(storing(NO_ACCESS_DEFINITION).restore(backup, optionsOf()))).toBe('INVALID_BODY');
  });
});
