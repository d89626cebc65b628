import { setImmediate as nextTurn } from 'node:timers/promises';
import { type Opened, openHttp } from '@meridian/server/http/http.testing';
import { HTTP_LIMITS, LIST_LIMIT_MAX } from '@meridian/server/http/limits';
import type { TestCluster } from '@meridian/server/node/cluster.testing';
import { STREAM_LIMITS } from '@meridian/server/node/runtime/limits';
import { openResp } from '@meridian/server/redis/resp.testing';
import { onTestFinished } from 'vitest';
import { MALFORMED_MESSAGE } from '../simulation/cluster/simulated-cluster.ts';
import type { RespClient, RespReply } from '../support/redis/resp-client.ts';
import { type Case, type Entry, REGIONS } from './cases.ts';
import { times } from './draws.ts';
import { HttpClient, type HttpResult, parseExactly, resultOf } from './http-client.ts';
import { pathOf } from './key-operations.ts';
import { rememberListing, rememberResponse } from './remember.ts';
import { type HttpRequest, nothingSeen, type RedisCommand, resolve, type Seen, type Step } from './steps.ts';

/** How long a watcher or subscriber waits for what a write causes. */
const DELIVERY_MS = 1_000;

type StepOf<Kind> = Extract<Step, { readonly kind: Kind }>;

/**
 * One of two simulated clusters that begin alike, with both front ends. It plays the steps of a case, either at the
 * first replica of each step's key, or at the case's `entry`.
 */
export class Twin {
  readonly #opened: Opened;
  readonly #http: HttpClient;
  readonly #connect: () => RespClient;
  readonly #redisLog: string[];
  readonly #usesEntry: boolean;
  #linksAtStart: readonly object[] = [];
  #case!: Case;
  seen: Seen = nothingSeen();
  /** How many responses said that another node had served them. */
  forwardedCount = 0;

  /** It runs until the test ends. */
  static async open(usesEntry: boolean): Promise<Twin> {
    const opened = await openHttp({ cluster: { regions: REGIONS, stretchMs: 5, prepare }, limits: { queueMsMax: 0 } });
    const http = new HttpClient((await opened.http.listen('127.0.0.1', 0)).port);
    onTestFinished(async () => {
      http.close();
      await opened.http.stop(0);
    });
    const { operationTimeoutMs } = HTTP_LIMITS;
    const twin = new Twin(
      opened,
      http,
      await openResp({ node: opened.node, limits: { operationTimeoutMs } }),
      usesEntry,
    );
    twin.#linksAtStart = await opened.node.onCluster(linksOf);
    return twin;
  }

  private constructor(
    opened: Opened,
    http: HttpClient,
    redis: Awaited<ReturnType<typeof openResp>>,
    usesEntry: boolean,
  ) {
    this.#opened = opened;
    this.#http = http;
    this.#connect = redis.connect;
    this.#redisLog = redis.errors;
    this.#usesEntry = usesEntry;
  }

  get nowMs(): number {
    return this.#opened.node.nowMs;
  }

  async sleepUntil(timeMs: number): Promise<void> {
    await this.#opened.node.onCluster(({ time }) => time.sleep(timeMs - this.nowMs));
    this.seen.nowMs = timeMs;
  }

  async begin(played: Case): Promise<void> {
    this.#case = played;
    this.seen = nothingSeen();
    this.#opened.node.serveFrom('us-1');
    const created = await this.#send({ method: 'PUT', path: pathOf(played, ''), json: played.settings });
    if (created.status !== 201) throw new Error(`The namespace was not created: ${JSON.stringify(created.body)}`);
  }

  /** Removes the namespace, whose upkeep would slow down later cases. */
  async end(): Promise<void> {
    const query = { confirm: this.#case.namespace, purge: 'true' };
    await this.#send({ method: 'DELETE', path: pathOf(this.#case, ''), query });
  }

  /** Returns all that the client gets. */
  async play(step: Step): Promise<unknown> {
    const { holder, entry, bystander } = await this.#nodesFor(step.key);
    const node = this.#usesEntry ? entry : holder;
    this.#opened.node.serveFrom(step.kind === 'export' ? holder : node);
    if (step.kind === 'watch') return this.#watch(step);
    if (step.kind === 'redis') return this.#sendCommands(step.commands);
    if (step.kind === 'subscribed') return this.#sendToSubscriber(step, node, bystander);
    const result = await this.#send(step.request);
    if (result.headers['meridian-forwarded'] === '1') this.forwardedCount += 1;
    rememberResponse(this.seen, step.key, result);
    if (step.request.path === '/admin/inspect') return copiesIn(result);
    return step.kind === 'export' ? result.status : result;
  }

  /** The keys of the namespace with their values, from the node that got the last step. */
  async list(): Promise<unknown> {
    const query = { limit: String(LIST_LIMIT_MAX) };
    const result = await this.#send({ method: 'GET', path: pathOf(this.#case, '/kv/'), query });
    rememberListing(this.seen, result);
    return result.body;
  }

  /** What each replica has stored for the keys of the case. */
  async inspect(): Promise<unknown> {
    const { namespace, keys } = this.#case;
    const copies: unknown[] = [];
    for (const key of keys) {
      copies.push(copiesIn(await this.#send({ method: 'GET', path: '/admin/inspect', query: { namespace, key } })));
      copies.push((await this.#send({ method: 'GET', path: pathOf(this.#case, '/ledger'), query: { key } })).body);
    }
    return copies;
  }

  /** The errors and malformed messages that were logged since the last call, and whether a connection between nodes has ended. */
  takeTroubles(): Promise<readonly string[]> {
    const ofHttp = this.#opened.logged.splice(0).filter(({ level }) => level === 'error');
    return this.#opened.node.onCluster((cluster) => {
      const { errors, log } = cluster.simulated;
      // Each new connection has a new link.
      const links = linksOf(cluster);
      const hasDropped = links.some((link, at) => link !== this.#linksAtStart[at] || !link.isUp);
      this.#linksAtStart = links;
      return [
        ...(hasDropped ? ['Two nodes have disconnected.'] : []),
        ...new Set([...errors.splice(0), ...log.splice(0).filter((line) => MALFORMED_MESSAGE.test(line))]),
        ...this.#redisLog.splice(0),
        ...ofHttp.map((line) => JSON.stringify(line)),
      ];
    });
  }

  #send(request: HttpRequest): Promise<HttpResult> {
    return this.#http.send(request, this.seen);
  }

  /** `bystander` is a third node in the replicas' region. An invalid key is rejected wherever it goes. */
  async #nodesFor(key: string): Promise<Record<'holder' | 'entry' | 'bystander', string>> {
    const ask = (one: string) =>
      this.#send({ method: 'GET', path: '/admin/ring', query: { namespace: this.#case.namespace, key: one } });
    // A node without replicas lists them in the order of the ring.
    this.#opened.node.serveFrom('eu-1');
    const found = await ask(key);
    const { body } = found.status === 200 ? found : await ask('valid');
    const replicas = (body as { preferenceList: readonly { store: string }[] }).preferenceList;
    const [holder = '', second = ''] = replicas.map(({ store }) => store);
    const others = times(REGIONS.us, (at) => `us-${at + 1}`).filter((node) => node !== holder);
    const entries: Record<Entry, string | undefined> = {
      'another replica': second,
      'a node without the key': others.find((node) => replicas.every(({ store }) => store !== node)),
      'a node in another region': 'eu-1',
    };
    const entry = entries[this.#case.entry] as string;
    return { holder, entry, bystander: others.find((node) => node !== entry) as string };
  }

  /** For a response that waits for an event of the node, and not for one of its calls. */
  #whileTimePasses<Result>(response: Promise<Result>): Promise<Result> {
    return this.#opened.node.onCluster(() => response);
  }

  /** Lets time pass in the cluster, and gives the sockets their turns. */
  async #awaitDelivery(): Promise<void> {
    for (let round = 0; round < 10; round++) {
      await this.sleepUntil(this.nowMs + DELIVERY_MS / 10);
      await nextTurn();
    }
  }

  /** Returns the last event of each key, because a watch may repeat events, and orders them only per key. */
  async #watch({ request, write }: StepOf<'watch'>): Promise<unknown> {
    const response = await this.#whileTimePasses(this.#http.open(request, this.seen));
    if (response.statusCode !== 200) return resultOf(response);
    let stream = '';
    response.setEncoding('utf8').on('data', (text: string) => {
      stream += text;
    });
    await this.#awaitDelivery();
    const { status } = await this.#send(write);
    await this.#awaitDelivery();
    response.destroy();
    const events = new Map<string, unknown>();
    for (const [, type = '', json = ''] of stream.matchAll(/^event: (.*)\ndata: (.*)\n/gm)) {
      const data = parseExactly(json) as { readonly key?: string };
      if (type !== 'progress') events.set(data.key ?? type, { type, data });
    }
    this.seen.watchCursor = [...stream.matchAll(/^id: (.*)\n/gm)].at(-1)?.[1];
    return { status, events: Object.fromEntries(events) };
  }

  async #login(): Promise<RespClient> {
    const client = this.#connect();
    const reply = await client.send(['auth', this.#case.namespace, 'unused']);
    if (reply !== '+OK') throw new Error(`The login failed: ${JSON.stringify(reply)}`);
    return client;
  }

  #wordsOf(command: RedisCommand): readonly string[] {
    return command.map((word) => resolve(word, this.seen) ?? '');
  }

  async #sendCommands(commands: readonly RedisCommand[]): Promise<readonly RespReply[]> {
    const client = await this.#login();
    const replies: RespReply[] = [];
    for (const command of commands) replies.push(await client.send(this.#wordsOf(command)));
    client.socket.destroy();
    return replies;
  }

  async #sendToSubscriber(step: StepOf<'subscribed'>, node: string, bystander: string): Promise<unknown> {
    // Subscriptions are rejected in a region without replicas.
    const listensHere = step.listensAtEntry && this.#case.entry !== 'a node in another region';
    this.#opened.node.serveFrom(listensHere ? node : bystander);
    const subscriber = await this.#login();
    const pushes = [await this.#whileTimePasses(subscriber.send(this.#wordsOf(step.subscribe)))];
    await this.#awaitDelivery();
    this.#opened.node.serveFrom(listensHere ? bystander : node);
    const replies = await this.#sendCommands(step.commands);
    await this.#awaitDelivery();
    pushes.push(await subscriber.send('ping'));
    while (!/^\W*(?:pong|closed)/i.test(JSON.stringify(pushes.at(-1)))) pushes.push(await subscriber.reply());
    subscriber.socket.destroy();
    return { replies, pushes };
  }
}

/** The limits of production, and regions so near that a forwarded request ends at almost the same time. */
function prepare({ simulated }: TestCluster): void {
  simulated.streamLimits = STREAM_LIMITS;
  simulated.watchLimits = {};
  // A malformed message would otherwise end the run at once. `takeTroubles` reports it with its step.
  simulated.injectsMalformedMessages = true;
  simulated.network.delayMs = (from, to) => (from.startsWith('us') === to.startsWith('us') ? 1 : 5);
}

function linksOf({ simulated: { members, network } }: TestCluster) {
  return members.flatMap((from) => members.flatMap((to) => (from === to ? [] : network.link(from.name, to.name))));
}

/** A strong write needs only a majority, so one replica may lag. Of a strong key, this returns only a current copy. */
function copiesIn({ body }: HttpResult): unknown {
  const { mode, replicas } = body as { mode?: string; replicas: readonly { state: string; copy: unknown }[] };
  return mode === 'strong' ? replicas.find(({ state }) => state === 'current')?.copy : body;
}
