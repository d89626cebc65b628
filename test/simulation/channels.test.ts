// @module-tag ci

import { sha256 } from '@meridian/server/adapters/system/sha256';
import { codeOf, onCluster, optionsOf, type TestCluster } from '@meridian/server/node/cluster.testing';
import { Links } from '@meridian/server/node/links/links';
import { FLOW } from '@meridian/server/node/links/traffic';
import { CHANNEL_LIMITS } from '@meridian/server/node/runtime/limits';
import type { ChannelSink, Topic } from '@meridian/server/node/service/channels';
import type { Service } from '@meridian/server/node/service/service';
import type { Reidentify } from '@meridian/server/node/service/watch';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { SeededRandom } from './ports/seeded-random.ts';
import { CALM } from './ports/simulated-network.ts';

const REGIONS = { us: 2, eu: 1, ap: 1 };
const NODES = ['us-1', 'us-2', 'eu-1', 'ap-1'];
/** `near` is not in the region `ap`. */
const NAMESPACES = ['default', 'near'];
const CHANNELS = ['open/a', 'open/b', 'secret'];
const OPTIONS = optionsOf();

const channel = (name: string) => ({ kind: 'channel', name }) as const;
const beginning = (prefix: string): Topic => ({ kind: 'pattern', name: `${prefix}*`, prefix, matches: () => true });

/** The admin may do everything. The guest may read `open/` in `default`, and the outsider nothing. */
function closeAccess({ simulated }: TestCluster): void {
  simulated.accessRules = {
    mode: 'enforce',
    tokens: ['admin', 'guest', 'outsider'].map((name) => ({ name, sha256: sha256(name), roles: [name] })),
    roles: new Map([['guest', [{ verbs: ['read', 'list'], namespace: 'default', prefix: 'open/' }]]]),
    anonymous: [],
  };
}

function serviceAt(cluster: TestCluster, node: string, token = 'admin'): Service {
  return (cluster.node(node).access.identify(`Bearer ${token}`) as { readonly service: Service }).service;
}

function publish(cluster: TestCluster, node: string, namespace: string, name: string, text: string) {
  return serviceAt(cluster, node).channels.publish(namespace, channel(name), Buffer.from(text), OPTIONS);
}

class Listener implements ChannelSink {
  readonly texts: string[] = [];
  failure: string | undefined;
  /** Replace it to give the listener another token. */
  reidentify: Reidentify;

  constructor(service: Service) {
    this.reidentify = () => service;
  }

  deliver: ChannelSink['deliver'] = ({ bodies }) => {
    for (const body of bodies) this.texts.push(Buffer.from(body).toString());
    return true;
  };

  fail(error: unknown): void {
    this.failure = (error as { readonly code?: string }).code;
  }
}

async function listen(service: Service, namespace: string, ...topics: readonly Topic[]): Promise<Listener> {
  const listener = new Listener(service);
  for (const topic of topics) await service.channels.subscribe(namespace, topic, listener, OPTIONS);
  return listener;
}

function play(scene: (cluster: TestCluster) => Promise<void>): Promise<void> {
  const withNamespace = async (cluster: TestCluster): Promise<void> => {
    await cluster.node('us-1').service.namespaces.put('near', { placement: { us: 1, eu: 1 } as never }, OPTIONS);
    await cluster.settle();
    await scene(cluster);
  };
  return onCluster(REGIONS, withNamespace, closeAccess);
}

/** Clients at all nodes. Each message names its number among all, its node, its namespace and its channel. */
class Crowd {
  readonly sent: string[] = [];
  readonly listeners: { readonly node: string; readonly listener: Listener; readonly wants: RegExp }[] = [];
  readonly #cluster: TestCluster;
  readonly #random: SeededRandom;

  constructor(cluster: TestCluster, random: SeededRandom) {
    this.#cluster = cluster;
    this.#random = random;
  }

  async listenAt(node: string): Promise<void> {
    const add = async (token: string, namespace: string, wants: RegExp, ...topics: readonly Topic[]) => {
      const listener = await listen(serviceAt(this.#cluster, node, token), namespace, ...topics);
      this.listeners.push({ node, listener, wants });
    };
    await add('admin', 'default', / default (open\/a|secret)$/, channel('open/a'), channel('secret'));
    await add('guest', 'default', / default open\/.$/, beginning('open/'));
    if (node !== 'ap-1') await add('admin', 'near', / near .*$/, beginning(''));
  }

  async talk(rounds: number): Promise<void> {
    const random = this.#random;
    for (let round = 0; round < rounds; round++) {
      const node = random.pick(NODES.filter((name) => this.#cluster.member(name).process));
      for (let left = 1 + random.below(6); left > 0; left--) {
        const [namespace, name] = [random.pick(NAMESPACES), random.pick(CHANNELS)];
        const text = `${this.sent.length} ${node} ${namespace} ${name}`;
        this.sent.push(text);
        await publish(this.#cluster, node, namespace, name, text);
      }
      await this.#cluster.time.sleep(random.below(30));
    }
  }
}

const numbersFrom = (node: string, texts: readonly string[]): number[] =>
  texts.filter((text) => text.includes(` ${node} `)).map((text) => Number.parseInt(text, 10));

const channelsWait = (_to: string, flow?: number) => (flow === FLOW.channels ? CHANNEL_LIMITS.linkBytesMax : 0);

describe('channels in a simulated cluster', () => {
  it.each([1, 2, 3])('deliver at most once and in order under faults, and all without them, in seed %i', (seed) =>
    play(async (cluster) => {
      const random = new SeededRandom(seed);
      const crowd = new Crowd(cluster, random);
      const { network } = cluster.simulated;
      let leaked = 0;
      network.inspect = (_from, to, message) => {
        if (message.kind === 'published' && to === 'ap-1')
          leaked += message.runs.filter(({ namespace }) => /near/.test(namespace)).length;
      };
      for (const node of NODES) await crowd.listenAt(node);
      network.weather = { loss: 0.02, duplication: 0.2, reordering: 0.1, jitterMs: 5 };
      for (const node of [random.pick(NODES), random.pick(NODES)]) {
        cluster.split(node, random.pick(NODES.filter((other) => other !== node)));
        await crowd.talk(60);
        cluster.heal();
        await crowd.talk(60);
        cluster.crash(node);
        await crowd.talk(20);
        await cluster.start(node);
        await crowd.listenAt(node);
        await crowd.talk(60);
      }
      network.weather = CALM;
      await cluster.settle();
      const [calmFrom, alive] = [crowd.sent.length, crowd.listeners.length];
      for (const node of NODES) await crowd.listenAt(node);
      await crowd.talk(100);
      await cluster.time.sleep(1_000);

      expect(leaked).toBe(0);
      for (const [at, { listener, wants }] of crowd.listeners.entries()) {
        expect(listener.texts.filter((text) => !wants.test(text))).toEqual([]);
        const calm = crowd.sent.slice(calmFrom).filter((text) => wants.test(text));
        for (const from of NODES) {
          const numbers = numbersFrom(from, listener.texts);
          expect(numbers).toEqual([...new Set(numbers)].sort((one, other) => one - other));
          if (at >= alive) expect(numbers).toEqual(numbersFrom(from, calm));
        }
      }
      const inFaults = crowd.listeners.slice(0, alive).flatMap(({ listener }) => listener.texts);
      expect(inFaults.filter((text) => Number.parseInt(text, 10) < calmFrom).length).toBeGreaterThan(1_000);
    }),
  );

  it('count the subscribers of all nodes that can be reached', () =>
    play(async (cluster) => {
      for (const node of NODES) await listen(serviceAt(cluster, node), 'default', channel('a'), channel(node));
      await listen(serviceAt(cluster, 'eu-1'), 'near', channel('a'));
      const count = async (namespace: string, node: string, names?: readonly string[], start = '') =>
        Object.fromEntries(
          await serviceAt(cluster, node).channels.count(namespace, { kind: 'channel', names, start }, OPTIONS),
        );
      expect(await count('default', 'us-1', ['a', 'a', 'b'])).toEqual({ a: 4 });
      expect(await count('default', 'ap-1', undefined, 'us')).toEqual({ 'us-1': 1, 'us-2': 1 });
      expect(await count('near', 'ap-1')).toEqual({ a: 1 });
      cluster.crash('eu-1');
      expect(await count('default', 'us-1', ['a'])).toEqual({ a: 3 });
    }));

  it('reject a subscriber outside the regions of its namespace, and end those of a dropped one', () =>
    play(async (cluster) => {
      expect(await codeOf(listen(serviceAt(cluster, 'ap-1'), 'near', channel('a')))).toBe('NOT_BUILT');
      const listener = await listen(serviceAt(cluster, 'eu-1'), 'near', channel('a'));
      await cluster.node('us-1').service.drops.drop('near', OPTIONS);
      await cluster.settle();
      expect(listener.failure).toBe('NAMESPACE_NOT_FOUND');
    }));

  it.each([
    ['guest', ['1', '2'], undefined],
    ['outsider', [], 'FORBIDDEN'],
  ])('hold messages while a token is verified, which turns out to be the %s', (token, texts, failure) =>
    play(async (cluster) => {
      const listener = await listen(serviceAt(cluster, 'us-1'), 'default', channel('open/a'));
      const verified = cluster.time.sleep(1_000).then(() => serviceAt(cluster, 'us-1', token));
      listener.reidentify = () => verified;
      for (const text of ['1', '2']) {
        await publish(cluster, 'us-1', 'default', 'open/a', text);
        await cluster.time.sleep(100);
      }
      expect(listener.texts).toEqual([]);
      await cluster.time.sleep(1_000);
      expect([listener.texts, listener.failure]).toEqual([texts, failure]);
    }),
  );

  it('let messages wait for a busy link, and drop those that wait too long or are too many', () =>
    play(async (cluster) => {
      const listener = await listen(serviceAt(cluster, 'eu-1'), 'near', channel('a'));
      const busy = vi.spyOn(Links.prototype, 'queuedBytes');
      onTestFinished(() => busy.mockRestore());
      const whileBusy = async (ms: number, ...texts: readonly string[]) => {
        busy.mockImplementation(channelsWait);
        for (const text of texts) await publish(cluster, 'us-1', 'near', 'a', text);
        await cluster.time.sleep(ms);
        expect(listener.texts).toEqual([]);
        busy.mockReturnValue(0);
        await cluster.time.sleep(1_000);
        return [listener.texts.splice(0).length, cluster.node('us-1').metrics().channels.dropped];
      };
      expect(await whileBusy(1_000, 'patient')).toEqual([1, 0]);
      // Each message is meant for us-2 and eu-1.
      expect(await whileBusy(CHANNEL_LIMITS.waitingMsMax + 100, 'late')).toEqual([0, 2]);
      expect(await whileBusy(100, 'x'.repeat(CHANNEL_LIMITS.waitingBytesMax), 'too much')).toEqual([1, 4]);
    }));

  it('let the messages of one namespace pass the flood of another', () =>
    play(async (cluster) => {
      const listener = await listen(serviceAt(cluster, 'eu-1'), 'default', channel('a'));
      const busy = vi.spyOn(Links.prototype, 'queuedBytes').mockImplementation(channelsWait);
      onTestFinished(() => busy.mockRestore());
      const large = 'x'.repeat(CHANNEL_LIMITS.waitingBytesMax / 8);
      for (let count = 0; count < 9; count++) await publish(cluster, 'us-1', 'near', 'a', large);
      await publish(cluster, 'us-1', 'default', 'a', 'modest');
      // The link takes one batch at a time.
      for (let turn = 0; turn < 2; turn++) {
        let room = 1;
        busy.mockImplementation((to, flow) =>
          to === 'eu-1' && flow === FLOW.channels && room-- > 0 ? 0 : channelsWait(to, flow),
        );
        await cluster.time.sleep(500);
      }
      expect(listener.texts).toEqual(['modest']);
    }));
});

describe('a message behind a write of its connection', () => {
  async function publishWhileReplicationWaits(cluster: TestCluster): Promise<Listener> {
    const listener = await listen(serviceAt(cluster, 'ap-1'), 'default', channel('changed'));
    const connection = optionsOf({ lastWrites: new Map() });
    cluster.passes = (_from, _to, { kind }) => kind !== 'replicationBatch';
    await cluster.put('eu-1', 'price', 'new', connection);
    for (const text of ['first', 'second']) {
      await serviceAt(cluster, 'eu-1').channels.publish('default', channel('changed'), Buffer.from(text), connection);
      await cluster.time.sleep(300);
    }
    expect(listener.texts).toEqual([]);
    return listener;
  }

  it('reaches another region after that write, and holds up the next', () =>
    play(async (cluster) => {
      const { texts } = await publishWhileReplicationWaits(cluster);
      cluster.passes = () => true;
      await cluster.put('eu-1', 'other', 'shows the gap');
      while (texts.length === 0) await cluster.time.sleep(1);
      expect([texts, await cluster.get('ap-1', 'price')]).toEqual([['first', 'second'], ['new']]);
    }));

  it('does not wait for ever', () =>
    play(async (cluster) => {
      const { texts } = await publishWhileReplicationWaits(cluster);
      await cluster.time.sleep(CHANNEL_LIMITS.waitingMsMax);
      expect(texts).toEqual(['first', 'second']);
    }));
});
