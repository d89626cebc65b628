import { join } from 'node:path';
import { eventually } from '../../support/eventually.ts';
import type { Kubernetes } from './cluster.ts';
import { imageOf } from './images.ts';

export const REGIONS = ['us-east', 'eu-central', 'ap-northeast'] as const;

export interface Write {
  readonly region: string;
  readonly key: string;
  /** `ok`, `unreachable`, or the code of an error. */
  readonly outcome: string;
}

const POD = {
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name: 'shop', namespace: 'shop' },
  spec: {
    // A restarted program would use its keys again.
    restartPolicy: 'Never',
    terminationGracePeriodSeconds: 0,
    containers: [
      {
        name: 'shop',
        image: imageOf('current'),
        command: ['node', '/program/shop.mts', ...REGIONS],
        volumeMounts: ['program', 'secret'].map((name) => ({ name, mountPath: `/${name}` })),
      },
    ],
    volumes: [
      { name: 'program', configMap: { name: 'program' } },
      { name: 'secret', secret: { secretName: 'meridian' } },
    ],
  },
};

/** An application in the Kubernetes namespace `shop`, which runs `shop-program.ts`. */
export class Shop {
  readonly #kubernetes: Kubernetes;

  constructor(kubernetes: Kubernetes) {
    this.#kubernetes = kubernetes;
  }

  /** Needs the secret with its token. */
  async start(): Promise<void> {
    await this.#kubernetes.run(
      `kubectl -n meridian exec us-east-node-0 -- meridian namespace create orders --mode strong
      kubectl -n shop create configmap program --from-file="shop.mts=$program"
      kubectl create -f - <<< "$pod"`,
      { program: join(import.meta.dirname, 'shop-program.ts'), pod: JSON.stringify(POD) },
    );
    await this.progress();
  }

  /** All writes so far, oldest first. */
  async writes(): Promise<readonly Write[]> {
    const log = await this.#kubernetes.run('kubectl -n shop logs shop');
    const lines = log.matchAll(/^(\S+) (\1:\d+) (\S+)$/gm);
    return Array.from(lines, ([, region = '', key = '', outcome = '']) => ({ region, key, outcome }));
  }

  /** Waits until each region has acknowledged another write. */
  async progress(): Promise<void> {
    const before = await eventually(() => this.writes(), { what: 'the log of the shop' });
    const hasProgressed = async (): Promise<boolean> => {
      const acknowledged = (await this.writes()).slice(before.length).filter(({ outcome }) => outcome === 'ok');
      return new Set(acknowledged.map(({ region }) => region)).size === REGIONS.length;
    };
    await eventually(hasProgressed, { what: 'writes in all regions', everyMs: 1_000 });
  }

  /** The acknowledged keys that a pod does not list. */
  async missingAt(pod: string): Promise<readonly string[]> {
    const acknowledged = (await this.writes()).filter(({ outcome }) => outcome === 'ok');
    const listing = await this.#kubernetes.run(
      `kubectl -n meridian exec ${pod} -- meridian list --namespace orders --json`,
    );
    const found = new Set<string>(listing.split('\n').map((line) => JSON.parse(line).key));
    return acknowledged.map(({ key }) => key).filter((key) => !found.has(key));
  }
}
