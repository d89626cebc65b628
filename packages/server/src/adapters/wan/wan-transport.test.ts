import type { NodeName, RegionName } from '@meridian/core/base/ids';
import type { WireMessage } from '@meridian/core/protocol/wire';
import { beforeEach, describe, expect, it } from 'vitest';
import { carrying, idOf } from '../../../../../test/conformance/transport.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Transport, TransportHandler, TransportNode } from '../../ports/transport.ts';
import { type WanOptions, WanTransport } from './wan-transport.ts';

const EU = 'eu-1' as NodeName;
const AP = 'ap-1' as NodeName;
const US2 = 'us-2' as NodeName;
const REGIONS = ['us', 'eu', 'ap'] as RegionName[];

/** A clock that the test moves. Its timers can fire early, like those of Node. */
class HandClock implements Clock {
  nowMs = 1_000;
  earlyMs = 0;
  #timers: { atMs: number; fire: () => void }[] = [];
  wallMs = () => this.nowMs;
  monotonicMs = () => this.nowMs;
  soon = (fire: () => void) => void this.timer(0, fire);
  timer(delayMs: number, fire: () => void): () => void {
    const timer = { atMs: this.nowMs + (delayMs > 1 ? delayMs - this.earlyMs : delayMs), fire };
    this.#timers.push(timer);
    return () => {
      this.#timers = this.#timers.filter((other) => other !== timer);
    };
  }
  get timers(): number {
    return this.#timers.length;
  }
  pass(ms: number): void {
    const untilMs = this.nowMs + ms;
    for (;;) {
      const [next] = this.#timers.filter(({ atMs }) => atMs <= untilMs).sort((a, b) => a.atMs - b.atMs);
      if (!next) break;
      this.#timers = this.#timers.filter((other) => other !== next);
      this.nowMs = Math.max(this.nowMs, next.atMs);
      next.fire();
    }
    this.nowMs = untilMs;
  }
}

/** The inner transport. It records what it gets, and when. */
class Below implements Transport {
  handler!: TransportHandler;
  readonly sent: { readonly to: NodeName; readonly id: number; readonly atMs: number }[] = [];
  last: WireMessage | undefined;
  readonly up = new Set<NodeName>();
  isFull = false;
  readonly #clock: Clock;
  constructor(clock: Clock) {
    this.#clock = clock;
  }
  start(handler: TransportHandler): Promise<void> {
    this.handler = handler;
    return Promise.resolve();
  }
  stop(): Promise<void> {
    for (const node of [...this.up]) this.lower(node);
    return Promise.resolve();
  }
  send(to: NodeName, message: WireMessage): boolean {
    if (this.isFull || !this.up.has(to)) return false;
    this.sent.push({ to, id: idOf(message), atMs: this.#clock.monotonicMs() });
    this.last = message;
    return true;
  }
  isUp(node: NodeName): boolean {
    return this.up.has(node);
  }
  setNodes(): void {}
  relayTo(): undefined {}
  readonly newestVersion = 10;
  requireVersion(): void {}
  oldestVersionOf(): undefined {
    return undefined;
  }
  askVersions(): ReturnType<Transport['askVersions']> {
    return Promise.resolve(new Map());
  }
  bufferedBytes(): number {
    return this.isFull ? 1_000 : 0;
  }
  raise(node: NodeName): void {
    this.up.add(node);
    this.handler.onUp(node, 10);
  }
  lower(node: NodeName): void {
    this.up.delete(node);
    this.handler.onDown(node, 'lowered');
  }
}

describe('the wan transport', () => {
  let clock: HandClock;
  let below: Below;
  let wan: WanTransport;
  let told: string[];
  let draws: number[];

  async function open(change: Partial<WanOptions> = {}): Promise<void> {
    clock = new HandClock();
    below = new Below(clock);
    told = [];
    draws = [];
    wan = new WanTransport(below, {
      region: REGIONS[0] as RegionName,
      regions: REGIONS,
      regionOf: (node) => node.slice(0, 2) as RegionName,
      rtt: { 'us|eu': 90, 'ap|us': 160, 'eu|ap': 230, 'us|mars': 400_000 },
      clock,
      random: { uint32: () => (draws.shift() ?? 0.99) * 2 ** 32, id: () => '' },
      ...change,
    });
    await wan.start({
      onUp: (node) => told.push(`up ${node}`),
      onDown: (node, reason) => told.push(`down ${node}: ${reason}`),
      onMessage: (from, message) => told.push(`${idOf(message)} from ${from}`),
    });
    for (const node of [EU, AP, US2]) below.raise(node);
    told.length = 0;
  }
  beforeEach(() => open());

  const ids = (to = EU) => below.sent.filter((one) => one.to === to).map(({ id }) => id);
  const send = (to: NodeName, ...sent: number[]) => sent.map((id) => wan.send(to, carrying(id)));

  it('delays what it sends by half the round trip, in whichever order the pair is named', () => {
    send(EU, 1);
    send(AP, 2);
    clock.pass(44.9);
    expect(below.sent).toEqual([]);
    clock.pass(0.1);
    expect(below.sent).toEqual([{ to: EU, id: 1, atMs: 1_045 }]);
    clock.pass(35);
    expect(below.sent[1]).toEqual({ to: AP, id: 2, atMs: 1_080 });
  });

  it('queues messages for a link with a limit', () => {
    wan.apply({ mbit: { 'eu|us': 8 } });
    for (const id of [1, 2]) wan.send(EU, carrying(id, new Uint8Array(100_000)));
    clock.pass(240);
    expect(ids()).toEqual([1]);
    clock.pass(10);
    expect(ids()).toEqual([1, 2]);
  });

  it('goes around a cut link with the delay of the detour, but not around a network partition', () => {
    wan.apply({ cut: [['us', 'ap']] });
    send(AP, 1);
    clock.pass(160);
    expect([wan.relayTo(AP), below.sent]).toEqual([EU, [{ to: AP, id: 1, atMs: 1_160 }]]);
    wan.apply({ split: [['us', 'ap']] });
    expect(wan.isUp(AP)).toBe(false);
    wan.apply({ heal: true });
    expect([wan.isUp(AP), wan.relayTo(AP)]).toEqual([true, undefined]);
  });

  it('passes messages within a region at once, and delays no incoming message', () => {
    send(US2, 1);
    expect(ids(US2)).toEqual([1]);
    below.handler.onMessage(EU, carrying(2));
    expect(told).toEqual(['2 from eu-1']);
  });

  it('keeps order and time with one timer per link, even if timers fire early', () => {
    clock.earlyMs = 0.8;
    for (let id = 0; id < 500; id++) {
      send(EU, id);
      clock.pass(0.3);
      expect(clock.timers).toBeLessThanOrEqual(1);
    }
    clock.pass(100);
    expect(ids()).toEqual(Array.from({ length: 500 }, (_, id) => id));
    below.sent.forEach(({ id, atMs }) => {
      const delayMs = atMs - (1_000 + id * 0.3);
      expect(delayMs).toBeGreaterThanOrEqual(45 - 1e-6);
      expect(delayMs).toBeLessThan(46);
    });
    expect(wan.bufferedBytes(EU)).toBe(0);
    expect(clock.timers).toBe(0);
  });

  it('keeps the order when the round trip becomes shorter', () => {
    send(EU, 1);
    expect(wan.apply({ rtt: { 'eu|us': 2 } })).toBeUndefined();
    send(EU, 2);
    clock.pass(10);
    expect(ids()).toEqual([]);
    clock.pass(35);
    expect(ids()).toEqual([1, 2]);
    wan.apply({ rtt: { 'eu|us': 0 } });
    send(EU, 3);
    expect(ids()).toEqual([1, 2, 3]);
  });

  it('delays a lost message and all behind it by a retransmission, and loses none', () => {
    wan.apply({ loss: 0.1 });
    draws = [0.5, 0.05, 0.5];
    send(EU, 1, 2, 3);
    clock.pass(45);
    expect(ids()).toEqual([1]);
    clock.pass(289);
    expect(ids()).toEqual([1]);
    clock.pass(1);
    expect(ids()).toEqual([1, 2, 3]);
    draws = [0.01];
    send(US2, 4);
    expect(ids(US2)).toEqual([4]);
  });

  it('tells the other nodes of a change that is meant for all, also behind a link that is cut', () => {
    wan.apply({ split: [['us', 'eu']] });
    expect(wan.apply({ split: [['eu', 'ap']], everywhere: true })).toBeUndefined();
    expect(below.sent.map(({ to }) => to)).toEqual([EU, AP, US2]);
    const change = below.last as WireMessage;
    wan.apply({ heal: true });
    told.length = 0;
    below.handler.onMessage(EU, change);
    expect(wan.status().split).toEqual([['eu', 'ap']]);
    expect(told).toEqual([]);
  });

  it('cuts both directions of a network partition, reports the peer as down, and as up when it is healed', () => {
    send(EU, 1);
    send(AP, 2);
    expect(wan.apply({ split: [['eu', 'us']] })).toBeUndefined();
    expect(told).toEqual(['down eu-1: split']);
    expect([wan.isUp(EU), wan.isUp(AP), wan.bufferedBytes(EU)]).toEqual([false, true, 0]);
    expect(send(EU, 3)).toEqual([false]);
    below.handler.onMessage(EU, carrying(4));
    clock.pass(1_000);
    expect([ids(), ids(AP)]).toEqual([[], [2]]);
    wan.apply({ heal: true });
    expect(told).toEqual(['down eu-1: split', 'up eu-1']);
    send(EU, 5);
    clock.pass(45);
    expect(ids()).toEqual([5]);
    below.handler.onMessage(EU, carrying(6));
    expect(told.at(-1)).toBe('6 from eu-1');
  });

  it('reports a peer behind a network partition only if it is connected when the partition is healed', () => {
    wan.apply({
      split: [
        ['us', 'eu'],
        ['us', 'ap'],
      ],
    });
    told.length = 0;
    below.lower(EU);
    below.raise(EU);
    below.lower(AP);
    expect(told).toEqual([]);
    wan.apply({ heal: true });
    expect(told).toEqual(['up eu-1']);
    below.raise(AP);
    expect(told).toEqual(['up eu-1', 'up ap-1']);
  });

  it('ignores a network partition between two other regions', () => {
    wan.apply({ split: [['eu', 'ap']] });
    expect(told).toEqual([]);
    expect([EU, AP, US2].map((node) => wan.isUp(node))).toEqual([true, true, true]);
    expect(wan.status().split).toEqual([['eu', 'ap']]);
  });

  it('cuts one direction silently, and restarts the link when it is healed', () => {
    wan.apply({ split: [['us', 'eu']], oneWay: true });
    expect(told).toEqual([]);
    expect(send(EU, 1)).toEqual([true]);
    below.handler.onMessage(EU, carrying(2));
    clock.pass(100);
    expect(ids()).toEqual([]);
    expect(told).toEqual(['2 from eu-1']);
    wan.apply({ split: [['eu', 'us']], oneWay: true });
    below.handler.onMessage(EU, carrying(3));
    expect(told).toEqual(['2 from eu-1']);
    wan.apply({ heal: true });
    expect(told).toEqual(['2 from eu-1', 'down eu-1: the link was cut one way', 'up eu-1']);
  });

  it('does not report a peer that reconnects while one direction is cut, because TCP could not connect', () => {
    wan.apply({ split: [['eu', 'us']], oneWay: true });
    below.lower(EU);
    below.raise(EU);
    wan.apply({ loss: 0.1 });
    expect(told).toEqual(['down eu-1: lowered']);
    expect([wan.isUp(EU), ...send(EU, 1)]).toEqual([false, false]);
    wan.apply({ heal: true });
    expect(told).toEqual(['down eu-1: lowered', 'up eu-1']);
  });

  it('reports a network partition once, however often it is requested, and heals before it partitions again', () => {
    wan.apply({ split: [['us', 'eu']] });
    wan.apply({ split: [['eu', 'us']] });
    expect(told).toEqual(['down eu-1: split']);
    wan.apply({ heal: true, split: [['us', 'ap']] });
    expect(told.slice(1).toSorted()).toEqual(['down ap-1: split', 'up eu-1']);
    expect(wan.status().split).toEqual([['us', 'ap']]);
  });

  it('loses only what is on its way to a peer that goes down', () => {
    send(EU, 1);
    send(AP, 2);
    below.lower(EU);
    expect(told).toEqual(['down eu-1: lowered']);
    expect(send(EU, 3)).toEqual([false]);
    below.raise(EU);
    send(EU, 4);
    clock.pass(100);
    expect([ids(), ids(AP)]).toEqual([[4], [2]]);
  });

  it('takes no more for a link than its limit', async () => {
    await open({ bytesMax: 5_000 });
    let taken = 0;
    while (wan.send(EU, carrying(taken, new Uint8Array(500)))) taken++;
    expect(taken).toBeGreaterThan(8);
    expect(taken).toBeLessThan(11);
    expect(wan.bufferedBytes(EU)).toBeGreaterThanOrEqual(5_000);
    expect(wan.send(AP, carrying(1))).toBe(true);
    clock.pass(45);
    expect(ids()).toHaveLength(taken);
    expect(wan.send(EU, carrying(99))).toBe(true);
  });

  it('keeps messages for which the inner transport has no room', () => {
    send(EU, 1, 2);
    below.isFull = true;
    clock.pass(200);
    expect(ids()).toEqual([]);
    below.isFull = false;
    clock.pass(10);
    expect(ids()).toEqual([1, 2]);
  });

  it('drops messages on their way at a stop, and leaves no timer', async () => {
    send(EU, 1);
    await wan.stop();
    expect(clock.timers).toBe(0);
    expect(told).toHaveLength(3);
    expect(send(EU, 2)).toEqual([false]);
  });

  it('returns the current state', () => {
    wan.apply({ split: [['us', 'eu']], rtt: { 'ap|eu': 200 }, loss: 0.01 });
    wan.apply({ split: [['eu', 'ap']], oneWay: true });
    expect(wan.status()).toEqual({
      region: 'us',
      cut: [],
      mbit: {},
      regions: ['us', 'eu', 'ap'],
      rtt: { 'eu|us': 90, 'ap|us': 160, 'ap|eu': 200 },
      split: [['us', 'eu']],
      oneWay: [['eu', 'ap']],
      loss: 0.01,
    });
  });

  const wrong: readonly [unknown, RegExp][] = [
    [null, /change must be an object/],
    [[], /change must be an object/],
    ['split', /change must be an object/],
    [{ splits: [] }, /field "splits" is unknown. Use split, oneWay, cut, heal, rtt, mbit, loss/],
    [{ split: 'us' }, /"split" must be a list of pairs/],
    [{ split: [['us']] }, /"split" must be a list of pairs/],
    [{ split: [['us', 'eu', 'ap']] }, /"split" must be a list of pairs/],
    [{ split: [['us', 'mars']] }, /no region "mars". Its regions are us, eu, ap/],
    [{ split: [['us', 5]] }, /no region 5/],
    [{ split: [['us', 'us']] }, /two different regions/],
    [{ heal: 1 }, /"heal" must be true or false/],
    [{ oneWay: 'yes' }, /"oneWay" must be true or false/],
    [{ rtt: [] }, /"rtt" must contain milliseconds/],
    [{ rtt: { us: 5 } }, /"us" is not a pair of regions/],
    [{ rtt: { 'us|eu|ap': 5 } }, /not a pair of regions/],
    [{ rtt: { 'us|mars': 5 } }, /no region "mars"/],
    [{ rtt: { 'us|eu': -1 } }, /from 0 to 60000 ms/],
    [{ rtt: { 'us|eu': '5' } }, /from 0 to 60000 ms/],
    [{ rtt: { 'us|eu': Number.NaN } }, /from 0 to 60000 ms/],
    [{ loss: 1 }, /"loss" must be a share from 0 to 0.9/],
    [{ cut: [['us', 'us']] }, /needs two different regions/],
    [{ mbit: { 'us|eu': -1 } }, /must be a number from 0/],
    [{ everywhere: 'yes' }, /"everywhere" must be true or false/],
    [{ loss: '0.1' }, /"loss" must be a share/],
  ];
  it('delays messages to a region that joins, and forgets one that leaves', async () => {
    await open({ rttMs: (one, other) => (one === 'af' && other === 'us' ? 200 : 300) });
    const nodeOf = (name: string) =>
      ({ name, region: name.slice(0, 2), peer: '127.0.0.1:1' }) as unknown as TransportNode;
    wan.apply({ split: [['us', 'eu']] });
    wan.setNodes(['us-1', 'eu-1', 'ap-1', 'af-1'].map(nodeOf));
    expect(wan.status()).toMatchObject({ regions: ['us', 'eu', 'ap', 'af'], split: [['us', 'eu']] });
    expect(wan.status().rtt).toEqual({
      'eu|us': 90,
      'ap|us': 160,
      'ap|eu': 230,
      'af|us': 200,
      'af|eu': 300,
      'af|ap': 300,
    });
    const af = 'af-1' as NodeName;
    below.raise(af);
    send(af, 1);
    clock.pass(99);
    expect(ids(af)).toEqual([]);
    clock.pass(1);
    expect(ids(af)).toEqual([1]);
    wan.setNodes(['us-1', 'ap-1'].map(nodeOf));
    expect(wan.status()).toMatchObject({ regions: ['us', 'ap'], split: [], rtt: { 'ap|us': 160 } });
    expect(wan.apply({ split: [['us', 'af']] })).toMatch(/no region "af"/);
  });

  it('returns what is wrong with a change, and does not apply any of it', () => {
    const before = wan.status();
    for (const [change, problem] of wrong) {
      expect(wan.apply(change)).toMatch(problem);
      if (typeof change === 'object' && change !== null && !('split' in change) && !Array.isArray(change))
        expect(wan.apply({ split: [['us', 'eu']], ...change })).toMatch(problem);
    }
    expect(wan.status()).toEqual(before);
    expect(told).toEqual([]);
  });
});
