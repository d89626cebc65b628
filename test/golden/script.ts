import { MeridianError } from '@meridian/core/base/errors';
import type { NodeName, RegionName, StoreName } from '@meridian/core/base/ids';
import type { Layout, LayoutRegion } from '@meridian/core/cluster/placement/layout';
import type { KeyOperation, KeyReadResult } from '@meridian/server/node/service/key-values';
import type { Level, RequestOptions, WriteConditions } from '@meridian/server/node/service/request';
import { type Member, ownDisk } from '../simulation/cluster/member.ts';
import { SimulatedCluster } from '../simulation/cluster/simulated-cluster.ts';
import { Trace } from '../simulation/cluster/trace.ts';
import { SeededRandom } from '../simulation/ports/seeded-random.ts';
import type { SimulatedDisk } from '../simulation/ports/simulated-store.ts';
import { VirtualTime } from '../simulation/ports/virtual-time.ts';
import { editIn, operationsIn, shownResult, valueOfText } from './operations.ts';
import { ScriptedWatcher } from './watchers.ts';

const REGIONS = ['us-east', 'eu-central', 'ap-northeast'];
const SETTLE_MS = 8_000;
/** How long `events` waits, so that a write of any region can reach the watcher. */
const EVENTS_MS = 2_000;
const decoder = new TextDecoder();

/**
 * Runs a script on a simulated cluster, and returns its transcript: each line with the result after an arrow. Commands:
 *
 *   put KEY=VALUE at REGION [level LEVEL] [context of READER] [ttl SECONDS] [in NAMESPACE] [session NAME]
 *     also, in namespaces of mode strong: [if-match READER] [if-absent] [request NAME]
 *   get KEY at REGION [as READER] [level LEVEL] [in NAMESPACE] [session NAME]
 *   delete KEY at REGION [in NAMESPACE] [if-match READER]
 *   add NUMBER to KEY at REGION [in NAMESPACE]
 *   merge JSON into KEY at REGION [in NAMESPACE]
 *   transact [OPERATION; OPERATION] at REGION in NAMESPACE [request NAME]
 *     where an operation is: get KEY | put KEY=VALUE | add NUMBER to KEY [min NUMBER] | merge JSON into KEY
 *   watch PREFIX at REGION as WATCHER [in NAMESPACE]
 *   events of WATCHER | disconnect WATCHER | reconnect WATCHER at REGION
 *   list at REGION
 *   ledger KEY at REGION in NAMESPACE
 *   namespace NAME JSON at REGION
 *   split REGION REGION | cut off REGION | heal
 *   crash REGION | restart REGION | wipe REGION | backup REGION | restore REGION
 *   wait SECONDS | settle
 */
export async function playScript(text: string): Promise<string> {
  const player = new Player();
  return player.play(text.split('\n').map((line) => line.replace(/\s+->.*$/, '')));
}

function layout(): Layout {
  const regions = REGIONS.map((name): LayoutRegion => {
    const region = name as RegionName;
    const store = { name: `${name}-1` as StoreName, region, capacity: 1 };
    const node = { name: `${name}-1` as NodeName, region, store: store.name, http: '-', peer: '-' };
    return { name: region, latitude: 0, longitude: 0, stores: [store], nodes: [node] };
  });
  return { version: 1, cluster: 'golden', regions };
}

class Player {
  readonly #time = new VirtualTime();
  readonly #cluster: SimulatedCluster;
  readonly #readers = new Map<string, KeyReadResult>();
  readonly #brokenInvariants: string[] = [];
  readonly #sessions = new Map<string, string>();
  readonly #watchers = new Map<string, ScriptedWatcher>();
  readonly #backups = new Map<string, SimulatedDisk>();

  constructor() {
    const watcher = {
      onDecision: () => undefined,
      onDurable: () => undefined,
      onRemoval: () => undefined,
      onRemoved: () => undefined,
      onRegisterDurable: () => undefined,
      onRegisterRemoved: () => undefined,
    };
    this.#cluster = new SimulatedCluster(layout(), this.#time, new SeededRandom(1), new Trace(0), watcher);
    this.#cluster.onBrokenInvariant = (line) => void this.#brokenInvariants.push(line);
  }

  async play(lines: readonly string[]): Promise<string> {
    const transcript: string[] = [];
    let isDone = false;
    const script = this.#playAll(lines, transcript).finally(() => {
      isDone = true;
    });
    await this.#time.run(() => isDone);
    await script;
    return [...transcript, ...this.#brokenInvariants].join('\n');
  }

  async #playAll(lines: readonly string[], transcript: string[]): Promise<void> {
    for (const member of this.#cluster.members) await this.#cluster.start(member);
    await this.#time.sleep(SETTLE_MS);
    for (const line of lines) {
      const isCommand = line.trim() !== '' && !line.startsWith('#');
      const response = isCommand ? await this.#playOne(line) : '';
      transcript.push(response === '' ? line : `${line}  -> ${response}`);
    }
  }

  async #playOne(line: string): Promise<string> {
    const words = line.trim().split(/\s+/);
    const [verb = '', ...rest] = words;
    const option = (name: string): string | undefined =>
      rest.includes(name) ? rest[rest.indexOf(name) + 1] : undefined;
    try {
      return await this.#do(verb, rest, option);
    } catch (error) {
      if (!(error instanceof MeridianError)) throw error;
      return `${error.status} ${error.code}: ${error.message}`;
    }
  }

  #member(region: string | undefined): Member {
    const member = this.#cluster.members.find((one) => one.region === region);
    if (!member) throw new Error(`the script has ${region} in place of a region`);
    return member;
  }

  #node(region: string | undefined) {
    const process = this.#member(region).process;
    if (!process) throw new Error(`${region} is not running`);
    return process.node;
  }

  #watcher(name: string | undefined): ScriptedWatcher {
    const watcher = this.#watchers.get(name ?? '');
    if (!watcher) throw new Error(`the script has no watcher ${name}`);
    return watcher;
  }

  async #do(verb: string, rest: readonly string[], option: (name: string) => string | undefined): Promise<string> {
    const namespace = option('in') ?? 'default';
    const session = option('session');
    const options: RequestOptions = {
      requestId: 'golden',
      level: (option('level') ?? (session ? 'session' : 'eventual')) as Level,
      timeoutMs: 2_000,
      isDefaultLevel: option('level') === undefined && session === undefined,
      session: session && this.#sessions.get(session),
      conditions: this.#conditionsOf(rest, option),
    };
    const remember = (token: string): void => void (session && this.#sessions.set(session, token));
    switch (verb) {
      case 'put': {
        const [key = '', value = ''] = (rest[0] ?? '').split('=');
        const reader = option('of');
        const body = valueOfText(value, option('ttl'));
        const context = reader && this.#readers.get(reader)?.head.context;
        const response = await this.#node(option('at')).service.keyValues.put(namespace, key, body, context, options);
        remember(response.head.session);
        return response.existed ? 'replaced' : 'created';
      }
      case 'get': {
        const response = await this.#node(option('at')).service.keyValues.get(namespace, rest[0] ?? '', options);
        const reader = option('as');
        if (reader) this.#readers.set(reader, response);
        remember(response.head.session);
        return shown(response);
      }
      case 'delete': {
        const response = await this.#node(option('at')).service.keyValues.delete(
          namespace,
          rest[0] ?? '',
          undefined,
          options,
        );
        return response.existed ? 'deleted' : 'not found';
      }
      case 'add':
      case 'merge': {
        const { key, edit } = editIn([verb, ...rest]);
        const response = await this.#node(option('at')).service.keyValues.edit(namespace, key, edit, options);
        remember(response.head.session);
        return response.counter ?? 'merged';
      }
      case 'transact': {
        const operations = operationsIn(rest.join(' '));
        const { transactions } = this.#node(option('at')).service;
        const { results, isRepeat } = await transactions.run(namespace, { operations }, options);
        const texts = results.map((result, at) => shownResult(operations[at] as KeyOperation, result));
        return `${isRepeat ? 'applied before: ' : ''}${texts.join(', ')}`;
      }
      case 'watch': {
        const watcher = new ScriptedWatcher(namespace, rest[0] ?? '');
        this.#watchers.set(option('as') ?? '', watcher);
        await watcher.connect(this.#node(option('at')).service.watches, options);
        return '';
      }
      case 'reconnect':
        await this.#watcher(rest[0]).connect(this.#node(option('at')).service.watches, options);
        return '';
      case 'disconnect':
        this.#watcher(rest[0]).disconnect();
        return '';
      case 'events':
        await this.#time.sleep(EVENTS_MS);
        return this.#watcher(option('of')).takeEvents();
      case 'list': {
        const { items } = await this.#node(option('at')).service.listing.list(
          namespace,
          { prefix: '', limit: 100 },
          options,
        );
        return (
          items
            .map(({ key, values }) => `${key}=${values.map(({ body }) => decoder.decode(body)).join('|')}`)
            .join(' ') || 'nothing'
        );
      }
      case 'ledger': {
        const { items } = await this.#node(option('at')).service.ledger.list(namespace, rest[0] ?? '', options);
        return items.map(({ value }) => `${decoder.decode(value.body)} of ${value.region}`).join(', ') || 'empty';
      }
      case 'namespace': {
        const { isNew, namespace: made } = await this.#node(option('at')).service.namespaces.put(
          rest[0] ?? '',
          JSON.parse(rest[1] ?? '{}'),
          options,
        );
        return `${isNew ? 'created' : 'changed'} ${made.mode === 'strong' ? 'strong' : made.conflict}`;
      }
      default:
        return this.#injectFault(verb, rest);
    }
  }

  /** The conditions of a write, if the line has any. */
  #conditionsOf(rest: readonly string[], option: (name: string) => string | undefined): WriteConditions | undefined {
    const reader = option('if-match');
    const etag = reader && this.#readers.get(reader)?.head.etag;
    const idempotencyKey = option('request');
    const ifNoneMatch = rest.includes('if-absent') ? '*' : undefined;
    if (!etag && !ifNoneMatch && !idempotencyKey) return undefined;
    return { ifMatch: etag && `"${etag}"`, ifNoneMatch, idempotencyKey };
  }

  async #injectFault(verb: string, rest: readonly string[]): Promise<string> {
    const { network } = this.#cluster;
    const cut = (left: Member, right: Member): void => {
      network.cut(left.name, right.name);
      network.cut(right.name, left.name);
    };
    if (verb === 'split') cut(this.#member(rest[0]), this.#member(rest[1]));
    else if (verb === 'cut') {
      const alone = this.#member(rest[1]);
      for (const other of this.#cluster.members) if (other !== alone) cut(alone, other);
    } else if (verb === 'heal') network.heal();
    else if (verb === 'crash') this.#cluster.crash(this.#member(rest[0]));
    else if (verb === 'wipe') this.#cluster.replaceDisk(this.#member(rest[0]));
    else if (verb === 'backup') this.#backups.set(rest[0] ?? '', ownDisk(this.#member(rest[0])).copy());
    else if (verb === 'restore')
      this.#cluster.replaceDisk(this.#member(rest[0]), this.#backups.get(rest[0] ?? '')?.copy());
    else if (verb === 'restart') await this.#cluster.start(this.#member(rest[0]));
    else if (verb === 'wait') await this.#time.sleep(Number(rest[0]) * 1000);
    else if (verb !== 'settle') throw new Error(`unknown command '${verb}' in the script`);
    if (['split', 'cut', 'heal', 'restart', 'settle'].includes(verb)) await this.#time.sleep(SETTLE_MS);
    return '';
  }
}

function shown({ values }: KeyReadResult): string {
  return values.map(({ body, region }) => `${decoder.decode(body)} of ${region}`).join(' | ') || 'not found';
}
