import type { HttpClient } from './http-client.ts';
import { type Demo, REGIONS, type Region } from './servers.ts';

interface WanStatus {
  readonly rtt: Readonly<Record<string, number>>;
}

/** The emulated links of a demo. Sends each change to all nodes, because a node controls only its own end of a link. */
export class Wan {
  readonly #http: HttpClient;
  readonly #demo: Demo;
  readonly rttMs: WanStatus['rtt'];

  private constructor(http: HttpClient, demo: Demo, rttMs: WanStatus['rtt']) {
    this.#http = http;
    this.#demo = demo;
    this.rttMs = rttMs;
  }

  static async of(http: HttpClient, demo: Demo): Promise<Wan> {
    const { rtt } = await http.json<WanStatus>('GET', `${demo.url[REGIONS[0]]}/admin/wan`);
    const others = await http.json<WanStatus>('GET', `${demo.url[REGIONS[1]]}/admin/wan`);
    return new Wan(http, demo, { ...others.rtt, ...rtt });
  }

  /** Gives all links this round trip, or by default the demo's own. */
  async delay(rttMs?: number): Promise<void> {
    await this.#changeAll({
      rtt: Object.fromEntries(Object.entries(this.rttMs).map(([link, ms]) => [link, rttMs ?? ms])),
    });
  }

  /** Cuts all links of a region. */
  async splitOff(region: Region): Promise<void> {
    await this.#changeAll({ split: REGIONS.filter((other) => other !== region).map((other) => [other, region]) });
  }

  async heal(): Promise<void> {
    await this.#changeAll({ heal: true });
  }

  oneWayMs(one: Region, other: Region): number {
    const rttMs = this.rttMs[`${one}|${other}`] ?? this.rttMs[`${other}|${one}`];
    if (rttMs === undefined) throw new Error(`The round-trip time between ${one} and ${other} is unknown.`);
    return rttMs / 2;
  }

  async #changeAll(change: object): Promise<void> {
    await Promise.all(REGIONS.map((region) => this.#http.json('POST', `${this.#demo.url[region]}/admin/wan`, change)));
  }
}

/** The number of keys in the store of a node, including deleted ones. */
export async function keysHeld(http: HttpClient, url: string): Promise<number> {
  // A node that is still joining returns 503, but with the same stats.
  const { text } = await http.send('GET', `${url}/health/`);
  const { store } = JSON.parse(text) as { store: { keys: number; records?: number } };
  // `keys` lags behind heavy writes. Releases without `records` count rows there.
  return store.records ?? store.keys;
}
