import { tmpdir } from 'node:os';
import { Readable } from 'node:stream';
import { MeridianRequestError, MeridianUnreachableError } from '@meridian/client/api/errors';
import type { StoreId } from '@meridian/core/base/ids';
import { dot, record, sibling } from '@meridian/core/record/entries/record.testing';
import { describe, expect, it } from 'vitest';
import { SimulatedTarget } from '../../../../../test/simulation/ports/simulated-target.ts';
import type { Observer, RestoreCluster, Time, Warning } from '../contract/dependencies.ts';
import { planRestore } from '../plan/plan-restore.ts';
import type { WantedRestore } from '../plan/restore-plan.ts';
import { writeSegment } from '../segments.testing.ts';
import { type RestoredNamespace, restore } from './restore.ts';

const AT_MS = 1_767_225_600_000;
const WHOLE: WantedRestore = { kind: 'namespace', namespace: 'default' };
const SOME: WantedRestore = { kind: 'keys', namespace: 'default', prefix: 'cart', replace: false };

const away = () => new MeridianUnreachableError('http://us-1', 'it is away', { isTimeout: false, wasSent: false });

const dropped = (id: string) => ({ name: id.slice(0, -2), id, droppedAt: '', restorableUntil: '' });

/** A restore into a cluster that only records its changes, on a clock that only pauses advance. */
class Scene {
  readonly target = new SimulatedTarget();
  readonly steps: string[] = [];
  readonly warnings: Warning[] = [];
  readonly restored: RestoredNamespace[] = [];
  nowMs = 0;
  confirm = async (): Promise<void> => void this.steps.push('confirm');
  /** Is called before each change of the cluster, and can make it fail. */
  before: (step: string) => void = () => {};

  readonly cluster: RestoreCluster = {
    namespaceNames: async () => ['default'],
    settingsOf: async (name) => (name === 'default' ? {} : undefined),
    namespaceId: async (name) => `${name}.1`,
    hasKeysWithTtl: async () => false,
    list: () => Readable.from([]),
    hasKeys: async () => true,
    region: async () => 'us-east',
    regions: async () => new Map([['us-east', 1]]),
    unreachable: async () => [],
    store: async () => ({ name: 'us-1', bytesFree: undefined }),
    prepareNamespace: async (name) => {
      this.#change(`prepare ${name}`);
      return `${name}.2`;
    },
    write: async (into, records, { replace, repeated }) => {
      this.#change(`${replace ? 'replace' : 'add'} ${records.length} in ${into}${repeated ? ' again' : ''}`);
      return { written: records.length, kept: 0, expired: 0 };
    },
    swapInNamespace: async (name, id) => this.#change(`swap ${name} for ${id}`),
    setDatabaseOf: async (name, owner) => this.#change(`link ${name} to ${owner}`),
    droppedNamespaces: async () => [
      dropped('default.0'),
      dropped('other.1'),
      ...(this.steps.includes('swap default for default.2') ? [dropped('default.1')] : []),
    ],
    roleNames: async () => undefined,
    addAccess: () => Promise.reject(new Error('this cluster is open')),
    resumeBackups: async () => [],
  };

  #change(step: string): void {
    this.before(step);
    this.steps.push(step);
  }

  async run(wanted: WantedRestore, keys: readonly string[] = ['cart:1', 'cart:2', 'user:1']): Promise<void> {
    const value = record([sibling(dot('us.abc', 1), 1, { body: Buffer.from('value') })]);
    await writeSegment(this.target, { atMs: AT_MS }, Object.fromEntries(keys.map((key) => [key, value])));
    const { target, cluster, confirm } = this;
    const observer: Observer = {
      warn: async (warning) => void this.warnings.push(warning),
      progress: () => ({ update: () => {}, stop: () => {} }),
    };
    const time: Time = {
      monotonicMs: () => this.nowMs,
      pause: async (ms) => {
        this.nowMs += ms;
      },
    };
    const source = { backup: target, nowMs: AT_MS, scratchDirectory: tmpdir() };
    const plan = await planRestore(source, wanted, { cluster, observer });
    this.steps.push(`plan ${plan.namespaces.map(({ into, keys }) => `${keys} for ${into}`).join()}`);
    const onRestored = async (restored: RestoredNamespace) => void this.restored.push(restored);
    try {
      await restore(plan, { cluster, observer, time, confirm, onRestored });
    } finally {
      await plan.rows.close();
    }
  }
}

describe('a restore', () => {
  it('restores into a namespace that nobody sees, swaps it in, and names the one that it replaced', async () => {
    const scene = new Scene();
    await scene.run(WHOLE);
    expect(scene.steps).toEqual([
      'plan 3 for default',
      'confirm',
      'prepare default',
      'replace 3 in default.2',
      'swap default for default.2',
    ]);
    expect(scene.restored).toEqual([
      {
        namespace: 'default',
        counts: { written: 3, kept: 0, expired: 0 },
        changes: [],
        withLedger: 0,
        former: dropped('default.1'),
        tookMs: 0,
      },
    ]);
  });

  it('writes the keys of a prefix straight into the live namespace', async () => {
    const scene = new Scene();
    await scene.run(SOME);
    expect(scene.steps).toEqual(['plan 2 for default', 'confirm', 'add 2 in default']);
  });

  it('copies the keys of a prefix into a new namespace, and replaces none', async () => {
    const scene = new Scene();
    await scene.run({ kind: 'copy', namespace: 'default', prefix: 'user', as: 'new' });
    expect(scene.steps.slice(2)).toEqual(['prepare new', 'replace 1 in new.2', 'swap new for new.2']);
    expect(scene.restored).toMatchObject([{ namespace: 'new', former: undefined }]);
  });

  it('warns of a store whose copy is older than the others', async () => {
    const scene = new Scene();
    await writeSegment(scene.target, { store: 'eu.abc' as StoreId, atMs: AT_MS - 600_000 });
    await scene.run(WHOLE);
    expect(scene.warnings).toEqual([{ kind: 'store-behind', store: 'eu', behindMs: 600_000 }]);
  });
});

describe('a restore changes nothing', () => {
  it.each<[WantedRestore, string]>([
    [{ kind: 'all' }, 'cluster-not-empty'],
    [{ kind: 'all', resumes: true }, 'not-restored'],
    [{ kind: 'namespace', namespace: 'other' }, 'not-in-backup'],
    [{ kind: 'copy', namespace: 'default', prefix: '', as: 'default' }, 'name-taken'],
    [{ ...SOME, namespace: 'other' }, 'no-live-namespace'],
  ])('if %j is rejected as %s', async (wanted, kind) => {
    const scene = new Scene();
    await expect(scene.run(wanted)).rejects.toMatchObject({ rejection: { kind } });
    expect(scene.steps).toEqual([]);
  });

  it('and does not ask, if the store has no room', async () => {
    const scene = new Scene();
    scene.cluster.store = async () => ({ name: 'us-1', bytesFree: 5 });
    await expect(scene.run(WHOLE)).rejects.toMatchObject({ rejection: { kind: 'no-room', bytesNeeded: 33 } });
    expect(scene.steps).toEqual(['plan 3 for default']);
  });

  it('if it is not confirmed', async () => {
    const scene = new Scene();
    scene.confirm = () => Promise.reject(new Error('no'));
    await expect(scene.run(WHOLE)).rejects.toThrow('no');
    expect(scene.steps).toEqual(['plan 3 for default']);
  });
});

describe('a restore whose node fails', () => {
  it.each([
    ['prepare', 'replace 3 in default.2'],
    ['replace', 'replace 3 in default.2 again'],
    ['swap', 'replace 3 in default.2'],
  ])('waits for a node that is away for 30 s at "%s"', async (failing, write) => {
    const scene = new Scene();
    scene.before = (step) => {
      if (step.startsWith(failing) && scene.nowMs < 30_000) throw away();
    };
    await scene.run(WHOLE);
    expect(scene.steps.slice(2)).toEqual(['prepare default', write, 'swap default for default.2']);
  });

  it('gives up after about a minute, and swaps nothing', async () => {
    const scene = new Scene();
    scene.before = (step) => {
      if (step.startsWith('replace')) throw away();
    };
    await expect(scene.run(WHOLE)).rejects.toMatchObject({ name: 'RestoreInterrupted', cause: away() });
    expect(scene.steps.at(-1)).toBe('prepare default');
    expect(scene.nowMs).toBe(56_200);
  });

  it('neither retries a rejected chunk nor sends all the others', async () => {
    const scene = new Scene();
    const rejection = new MeridianRequestError(403, 'FORBIDDEN', 'The token was revoked.');
    let writes = 0;
    scene.before = () => {
      if (++writes === 2) throw rejection;
    };
    const keys = Array.from({ length: 10 * 500 }, (_, at) => `cart:${at}`);
    // Keys of the live namespace have changed, so the error must not say that clients see no change.
    await expect(scene.run(SOME, keys)).rejects.toBe(rejection);
    expect(writes).toBeLessThan(10);
    expect(scene.nowMs).toBe(0);
  });
});

it('warns once of each region that is away, also if it has gone during the restore', async () => {
  const scene = new Scene();
  scene.cluster.unreachable = async () => (scene.steps.includes('confirm') ? ['eu', 'ap'] : ['eu']);
  await scene.run(WHOLE);
  expect(scene.warnings).toMatchObject([{ away: ['eu'] }, { away: ['ap'] }]);
});

it('is done, with a warning, if the cluster can neither tell what is unreachable nor resume a backup afterwards', async () => {
  const scene = new Scene();
  scene.cluster.hasKeys = async () => false;
  scene.cluster.resumeBackups = async () => ['It is full.'];
  scene.before = () => {
    scene.cluster.unreachable = () => Promise.reject(away());
  };
  await scene.run({ kind: 'all' });
  expect(scene.warnings).toEqual([{ kind: 'not-continued', problem: 'It is full.' }]);
});
