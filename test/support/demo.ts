import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { WanChange } from '@meridian/client/api/types';
import { type ClientOptions, MeridianClient } from '@meridian/client/client';
import { eventually } from './eventually.ts';
import { freeBasePort } from './free-ports.ts';
import { type Ended, MeridianProcess } from './meridian-process.ts';
import { RespClient } from './redis/resp-client.ts';

export const REGIONS = ['us-east', 'eu-central', 'ap-northeast'] as const;
export type Region = (typeof REGIONS)[number];

export interface DemoOptions {
  /**
   * Emulates links with the measured round-trip times, or with the same one between all regions. By default, there are
   * no emulated links.
   */
  readonly wan?: 'measured' | { readonly rttMs: number };
  /** The data directory of an earlier demo. By default, a new directory, which `remove` deletes. */
  readonly dataDir?: string;
  readonly env?: Readonly<Record<string, string>>;
}

const PEER_PORT_OFFSET = 1_000;
export const REDIS_PORT_OFFSET = 3_000;

/** Starts `bin/meridian demo` with three regions, and waits until it is ready. */
export async function startDemo({ wan, dataDir, env = {} }: DemoOptions = {}): Promise<Demo> {
  const directory = dataDir ?? (await mkdtemp(join(tmpdir(), 'meridian-demo-')));
  const basePort = await freeBasePort(REGIONS.length, PEER_PORT_OFFSET, REDIS_PORT_OFFSET);
  const args = ['demo', '--base-port', String(basePort), '--data-dir', directory, ...(wan ? [] : ['--no-wan'])];
  const demo = new Demo(new MeridianProcess(args, { folder: directory, env }), directory, basePort);
  try {
    await demo.process.waitFor('ready', () => demo.process.stdout.includes('ready'));
    if (typeof wan === 'object') await demo.setRtt(wan.rttMs);
  } catch (error) {
    await demo.remove();
    throw error;
  }
  return demo;
}

/** A running demo. */
export class Demo {
  readonly process: MeridianProcess;
  readonly dataDir: string;
  readonly urls: Readonly<Record<Region, string>>;

  constructor(process: MeridianProcess, dataDir: string, basePort: number) {
    this.process = process;
    this.dataDir = dataDir;
    this.urls = Object.fromEntries(
      REGIONS.map((region, at) => [region, `http://127.0.0.1:${basePort + at}`]),
    ) as Record<Region, string>;
  }

  client(region: Region, options: Omit<ClientOptions, 'endpoint'> = {}): MeridianClient {
    return new MeridianClient({ session: false, ...options, endpoint: this.urls[region] });
  }

  /** One client for each region, in the order of `REGIONS`. */
  clients(options: Omit<ClientOptions, 'endpoint'> = {}): MeridianClient[] {
    return REGIONS.map((region) => this.client(region, options));
  }

  redis(region: Region): RespClient {
    return new RespClient(Number(new URL(this.urls[region]).port) + REDIS_PORT_OFFSET);
  }

  storeDirectory(region: Region): string {
    return join(this.dataDir, `${region}-1`);
  }

  async pid(region: Region): Promise<number> {
    return Number(await readFile(join(this.dataDir, `${region}-1.pid`), 'utf8'));
  }

  log(region: Region): Promise<string> {
    return readFile(join(this.dataDir, `${region}-1.log`), 'utf8');
  }

  /** Sends SIGKILL to the process of a region, and waits until it has ended. The demo restarts it after 3 s. */
  async kill(region: Region): Promise<void> {
    const pid = await this.pid(region);
    process.kill(pid, 'SIGKILL');
    await eventually(async () => (await this.pid(region).catch(() => 0)) !== pid, {
      what: `the end of ${region}`,
      everyMs: 5,
    });
  }

  /** Waits until the region's node is ready. */
  async waitUntilReady(region: Region): Promise<void> {
    await eventually(() => this.client(region).isReady(1_000), { what: `readiness of ${region}` });
  }

  async changeWan(change: WanChange): Promise<void> {
    await Promise.all(this.clients().map((client) => client.wan(change)));
  }

  /** Cuts the links between one region and the others. */
  async isolate(region: Region): Promise<void> {
    await this.changeWan({
      split: REGIONS.filter((other) => other !== region).map((other) => [region, other] as const),
    });
  }

  async heal(): Promise<void> {
    await this.changeWan({ heal: true });
  }

  async setRtt(rttMs: number): Promise<void> {
    const pairs = REGIONS.flatMap((one, at) => REGIONS.slice(at + 1).map((other) => `${one}|${other}`));
    await this.changeWan({ rtt: Object.fromEntries(pairs.map((pair) => [pair, rttMs])) });
  }

  /** Waits until every region reaches every other, and counts for quorums. */
  async waitUntilConnected(): Promise<void> {
    await eventually(
      async () => {
        const healths = await Promise.all(this.clients().map((client) => client.health()));
        return healths.every(
          ({ peers, store }) =>
            store.isFilled === true && peers.length === REGIONS.length - 1 && peers.every(({ reachable }) => reachable),
        );
      },
      { what: 'connected regions with filled stores' },
    );
  }

  /** Stops the demo, and keeps its data. */
  stop(): Promise<Ended> {
    return this.process.end ? Promise.resolve(this.process.end) : this.process.stop();
  }

  /** Stops the demo if it still runs, and deletes its data. */
  async remove(): Promise<void> {
    await this.stop();
    await rm(this.dataDir, { recursive: true, force: true, maxRetries: 5 });
  }
}
