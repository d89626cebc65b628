import type { RecordKey, StoreId } from '@meridian/core/base/ids';
import { partitionOf } from '@meridian/core/cluster/placement/partition';
import { sameDot } from '@meridian/core/record/causality/dot';
import {
  covers,
  EMPTY_VECTOR,
  join,
  sequenceIn,
  type VersionVector,
} from '@meridian/core/record/causality/version-vector';
import { decodeRecord, decodeVector } from '@meridian/core/record/codec/record-codec';
import { collectableFromMs } from '@meridian/core/replication/stored-record';
import { xxh3Hashes } from '@meridian/server/adapters/system/xxh3-hashes';
import type { RecordWrite, UpdateView } from '@meridian/server/ports/store';
import type { Member } from '../../cluster/member.ts';
import { keyIn } from '../../cluster/targets.ts';
import type { UpdateWatcher } from '../../cluster/watched-store.ts';
import type { Exemption } from './exemptions.ts';
import { type Front, type Route, UNKNOWN } from './front.ts';
import { JudgedRequest } from './judged-request.ts';
import { describeShown, describeVector, KeyHistory, type KnownWrite, SHOWN } from './key-history.ts';
import type { MixedNamespace } from './namespaces.ts';
import { describeReply, isFailure, type Operation, type Reply } from './operation.ts';
import { surplusIn } from './record-shape.ts';
import { storingRequestId } from './storing-request.ts';

/** What became of a request. */
export interface Verdict {
  readonly reply: Reply;
  /** It may still write, so its keys must not be written again. */
  readonly isOpen: boolean;
  readonly session?: string | undefined;
}

/** Judges the keys of eventual namespaces. It sees each write when a store decides it, and knows the request that it belongs to. */
export class EventualJudge {
  readonly histories = new Map<RecordKey, KeyHistory>();
  /** How many records were removed. */
  removals = 0;
  /** Nobody waits for a retired store, so in runs that retire some, the replicas only have to agree. */
  hasRetirements = false;
  /** While the layout changes, a node may not know yet which keys its store holds. */
  hasLayoutChanges = false;
  readonly #front: Front;
  readonly #onBroken: (error: unknown) => void;
  /** The requests that may write a key. */
  readonly #writers = new Map<KeyHistory, readonly JudgedRequest[]>();
  /** Writes whose commit has not been confirmed. */
  readonly #doubtful = new Set<KnownWrite>();
  readonly #without: Exemption | undefined;

  constructor(front: Front, onBroken: (error: unknown) => void, without?: Exemption) {
    this.#without = without;
    this.#front = front;
    this.#onBroken = onBroken;
  }

  historyOf(namespace: MixedNamespace, name: string): KeyHistory {
    const key = keyIn(namespace, name, 1);
    const history = this.histories.get(key) ?? new KeyHistory(namespace, name, this.#without);
    this.histories.set(key, history);
    history.stopJudging('retirements', this.hasRetirements);
    history.stopJudging('wrong-clock', this.#front.cluster.hasHadWrongClock);
    return history;
  }

  /** Sends a request, and judges all that it reads, writes and returns. */
  async run(namespace: MixedNamespace, operation: Operation, route: Route, mayWrite: boolean): Promise<Verdict> {
    const histories = operation.keys.map((key) => this.historyOf(namespace, key));
    const nowMs = () => this.#timeAt(route.member, histories);
    const request = new JudgedRequest(operation, route, histories, nowMs, this.#guarded, {
      areRulesInForce:
        route.member.process?.node.unguardedService.upgrade.status({ requestId: 'judge' }).isFinished ?? false,
      regionOf: (store) => this.#front.cluster.members.find(({ storeName }) => storeName === store)?.region,
    });
    const written = mayWrite ? histories : [];
    for (const history of written) {
      history.tell(
        this.#front.nowMs,
        `${route.member.name} ${operation.isRedis ? 'redis' : route.level}: ${operation.text}`,
      );
      this.#writers.set(history, [...(this.#writers.get(history) ?? []), request]);
    }
    const reply = await this.#front.send(route, operation.send, request);
    for (const history of written)
      history.tell(this.#front.nowMs, `  ${route.member.name} answers ${describeReply(reply)}`);
    request.onReply(reply);
    if (reply === '-UNSUPPORTED') this.#checkUnsupported(operation, route, histories);
    // The reply to a request for several keys tells only of the first that has failed.
    const mayGoOn =
      JSON.stringify(reply).includes(UNKNOWN) || (isFailure(reply) && histories.length > 1 && !operation.isOneStep);
    const isOpen = mayWrite && mayGoOn && !request.hasWritten;
    for (const history of isOpen ? [] : written)
      this.#writers.set(history, this.#writers.get(history)?.filter((one) => one !== request) ?? []);
    return { reply, isOpen, session: request.session };
  }

  #checkUnsupported({ text }: Operation, { member }: Route, histories: readonly KeyHistory[]): void {
    const isHeld = (history: KeyHistory) =>
      this.holdersOf(history).some(({ storeName }) => storeName === member.storeName);
    if (histories[0]!.exempt('retirements', this.hasRetirements) || !histories.every(isHeld)) return;
    if (histories.length > 1 && this.#hasDecidersByKey(histories[0]!, member)) return;
    if (!histories[0]!.exempt('unsupported-in-layout-change', this.hasLayoutChanges))
      throw histories[0]!.broken(SHOWN, `is refused for "${text}" at ${member.name}, whose store holds all its keys`);
  }

  /** Where each key is on several stores of a region, but not on all, only keys with one hash tag are promised the same decider. */
  #hasDecidersByKey(history: KeyHistory, { region }: Member): boolean {
    const inRegion = (members: readonly Member[]) => members.filter((one) => one.region === region).length;
    const replicas = inRegion(this.holdersOf(history));
    return !this.hasLayoutChanges && replicas > 1 && replicas < inRegion(this.#front.cluster.onePerStore());
  }

  readonly #guarded = (check: () => void): void => {
    try {
      check();
    } catch (error) {
      this.#onBroken(error);
    }
  };

  /** The time by a node's clock. If that is wrong, these keys are no longer judged. */
  #timeAt({ process }: Member, histories: readonly KeyHistory[]): number {
    const { nowMs, cluster } = this.#front;
    const isWrong = cluster.hasHadWrongClock || (!!process && process.node.clusterClock.wallMs() !== nowMs);
    for (const history of histories) history.stopJudging('wrong-clock', isWrong);
    return nowMs;
  }

  /** Follows one update of a store. */
  watch(member: Member, keys: readonly RecordKey[]): UpdateWatcher {
    const requestId = storingRequestId();
    let decided: KnownWrite[] = [];
    let removed: (readonly [KeyHistory, VersionVector])[] = [];
    return {
      onView: (view) => {
        for (const write of decided) write.state = 'void';
        [decided, removed] = [[], []];
        this.#voidFrom(view.store, view.nextSequence);
        for (const [at, key] of keys.entries()) this.#onGlimpse(member, key, view.record(at));
      },
      onWrite: (view, write) =>
        this.#guarded(() => {
          const history = this.histories.get(write.key);
          const held = view.record(keys.indexOf(write.key));
          if (history && write.record) decided.push(...this.#onWrite(member, history, view, held, write, requestId));
          else if (history && held && this.#onRemoval(member, history, held))
            removed.push([history, decodeVector(held)]);
        }),
      onCommitted: () => {
        for (const write of decided) {
          write.state = 'committed';
          this.#doubtful.delete(write);
        }
        this.removals += removed.length;
      },
    };
  }

  /** A store that is about to use a sequence again has not committed the write that had it. */
  #voidFrom(store: StoreId, nextSequence: number): void {
    for (const write of this.#doubtful) {
      if (write.dot.store !== store || write.dot.sequence < nextSequence) continue;
      write.state = 'void';
      this.#doubtful.delete(write);
    }
  }

  #onGlimpse(member: Member, key: RecordKey, held: Uint8Array | undefined): void {
    const history = this.histories.get(key);
    if (!history) return;
    const moment = {
      vector: held ? decodeVector(held) : EMPTY_VECTOR,
      nowMs: this.#timeAt(member, [history]),
      region: member.region,
    };
    for (const request of this.#writers.get(history) ?? []) request.onGlimpse(history.name, moment);
  }

  #onWrite(
    member: Member,
    history: KeyHistory,
    view: UpdateView,
    held: Uint8Array | undefined,
    { record }: RecordWrite,
    requestId: string | undefined,
  ): KnownWrite[] {
    const after = decodeRecord(record as Uint8Array);
    const surplus = surplusIn(after);
    if (surplus) throw history.broken(SHOWN, `has a second ${surplus}`);
    const dot = { store: view.store, sequence: sequenceIn(after.vector, view.store) };
    // A merge brings an own write that is this new only to a store that has lost it.
    if (dot.sequence < view.nextSequence || history.writesIn(after.vector).some((one) => sameDot(one.dot, dot)))
      return [];
    const writers = this.#writers.get(history) ?? [];
    const isAuthor = (one: JudgedRequest) => one.requestId === requestId && one.route.member.disk === member.disk;
    const request = writers.length > 1 ? writers.find(isAuthor) : writers[0];
    if (writers.length === 0 && history.isJudged)
      throw history.broken(8, `is written by ${member.name}, though all its requests were answered`);
    const isUnclear = writers.some(({ operation }) => operation !== request?.operation);
    history.stopJudging('several-open-requests', isUnclear);
    const decision = { dot, nowMs: this.#timeAt(member, [history]), before: held && decodeRecord(held), after };
    const write = request?.onDecision(history.name, decision);
    if (write) this.#doubtful.add(write);
    return write ? [write] : [];
  }

  /** A store may remove only a record that shows nothing. Returns `false` if it only gives the key away to another store. */
  #onRemoval(member: Member, history: KeyHistory, held: Uint8Array): boolean {
    const nowMs = this.#timeAt(member, [history]);
    const { placement } = history.namespace;
    const isMoved = this.#front.cluster.hasMovedAway(
      member,
      placement,
      partitionOf(xxh3Hashes.text, history.key, 'key'),
    );
    if (isMoved && (collectableFromMs(held) ?? Number.POSITIVE_INFINITY) > nowMs) return false;
    const vector = join(history.removed, decodeVector(held));
    history.tell(nowMs, `${member.name} removes the record ${describeVector(decodeVector(held))}`);
    const shown = history.shownIn(vector, nowMs);
    if (history.isJudged && shown.length > 0 && !isMoved)
      throw history.broken(1, `is removed by ${member.name}, though it shows ${describeShown(shown)}`);
    history.removed = vector;
    return true;
  }

  holdersOf({ namespace, key }: KeyHistory): readonly Member[] {
    return this.#front.cluster.holders(namespace.placement, partitionOf(xxh3Hashes.text, key, 'key'));
  }

  /** Writes below level quorum promise one disk only. */
  onWipe(lost: Member): void {
    for (const history of this.histories.values()) {
      const copies = this.holdersOf(history).flatMap(
        ({ disk }) => (disk !== lost.disk && disk.durableRecord(history.key)) || [],
      );
      const kept = copies.map((bytes) => decodeVector(bytes)).reduce(join, EMPTY_VECTOR);
      for (const write of history.writes) write.mayBeLost ||= !covers(kept, write.dot);
    }
  }
}
