import { MeridianError } from '@meridian/core/base/errors';
import type { RecordKey, StoreId } from '@meridian/core/base/ids';
import { bytes, whole } from '@meridian/core/base/shape';
import { decodeRegisterValue, encodeRegisterValue } from '@meridian/core/consensus/codec/register-codec';
import type { ChangeRequest, Condition, Verdict, VerdictKind } from '@meridian/core/consensus/paxos/change';
import type { RegisterValue } from '@meridian/core/consensus/paxos/register';
import { unlessBlank } from '@meridian/core/consensus/transactions/traces';
import {
  CHANGE,
  type ChangeCall,
  CONSULT,
  type ConsultCall,
  type ConsultResult,
  consultResult,
  type EditedChangeResult,
  editedChangeResult,
} from '@meridian/core/protocol/calls';
import { EXTRA, type Extras, extraOf, otherRequestIds } from '@meridian/core/protocol/extra-fields';
import type { Request } from '@meridian/core/protocol/messages';
import { mutationEntries, mutationOf } from '@meridian/core/protocol/mutation-entries';
import { vectorEntries, vectorOf } from '@meridian/core/protocol/vector-entries';
import { forwardRead, forwardWrite } from '../../routing/forward.ts';
import type { Served } from '../../routing/outcomes.ts';
import type { Deadline, RunningRequest } from '../../runtime/deadline.ts';
import { noReplicaHere } from '../../runtime/errors.ts';
import type { Hop } from '../../service/key-values.ts';
import type { NodeContext } from '../../store/context.ts';
import { versionsIn } from './conditions.ts';
import type { TracedReads } from './intents/traced-reads.ts';
import type { LeasedReads } from './leases/leased-reads.ts';
import type { RegisterAnswer, Registers } from './registers.ts';

type Dependencies = Pick<NodeContext, 'calls' | 'catalog' | 'clock' | 'metrics' | 'peers' | 'self' | 'store'>;

export interface ReadAnswer {
  readonly value: RegisterValue | null;
  readonly served: Served;
}

export interface ChangeAnswer {
  readonly verdict: Verdict;
  readonly served: Served;
}

/**
 * Routes reads and writes of strong keys. They run on this node if its store is a replica of the key, and are otherwise forwarded to the
 * nearest node whose store is one.
 */
export class RegisterRequests {
  readonly #context: Dependencies;
  readonly #registers: Registers;
  readonly #reads: LeasedReads;
  readonly #traced: TracedReads;

  constructor(context: Dependencies, registers: Registers, reads: LeasedReads, traced: TracedReads) {
    this.#traced = traced;
    this.#reads = reads;
    this.#context = context;
    this.#registers = registers;
  }

  async read(key: RecordKey, request: RunningRequest): Promise<ReadAnswer> {
    if (this.#context.catalog.isReplicaHere(key)) {
      const answer = await this.#reads.read(key, request.requestId, request.deadline);
      const value = answer.value?.traces
        ? await this.#shown(key, answer, request.requestId, request.deadline)
        : answer.value;
      return { value, served: this.#servedHere(answer) };
    }
    const call: ConsultCall = [CONSULT, key];
    const { result, hop } = await forwardRead(this.#context, key, call, consultResult, request);
    const [store, value, rounds, asked, answered] = result;
    return { value: decodeRegisterValue(value), served: servedBy(hop, store, rounds, asked, answered) };
  }

  async change(key: RecordKey, proposed: ChangeRequest, request: RunningRequest): Promise<ChangeAnswer> {
    if (this.#context.catalog.isReplicaHere(key)) {
      const answer = await this.#registers.change(key, proposed, request.requestId, request.deadline);
      return { verdict: answer.verdict, served: this.#servedHere(answer) };
    }
    const { idempotencyId, otherIds, mutation, session, condition, past } = proposed;
    const { body, contentType, ttlMs, extras: ofChange } = mutationEntries(mutation, undefined);
    const entries = vectorEntries(session);
    const versions = versionsToWire(condition);
    const call: ChangeCall = [CHANGE, key, idempotencyId, body, contentType, ttlMs, entries, condition.kind, versions];
    const versionBase = this.#context.catalog.versionBaseOf(key);
    const extras: Extras = [
      ...(otherIds ? [[EXTRA.otherIds, otherIds] as const] : []),
      ...ofChange,
      ...(versionBase > 0 ? [[EXTRA.versionBase, versionBase] as const] : []),
      ...(past ? [[EXTRA.past, encodeRegisterValue(past)] as const] : []),
    ];
    const { result, hop } = await forwardWrite(this.#context, key, request, ({ node }) =>
      this.#context.calls.call(node, request.requestId, request.deadline.leftMs, call, editedChangeResult, extras),
    );
    const [store, kind, version, timeMs, expiresAtMs, existed, writer, rounds, asked, answered, seen, counter] = result;
    const verdict = {
      kind: kind as VerdictKind,
      version,
      timeMs,
      expiresAtMs,
      existed,
      writer,
      seen: vectorOf(seen),
      counter: counter ?? undefined,
    };
    return { verdict, served: servedBy(hop, store, rounds, asked, answered) };
  }

  async onConsult([, key]: ConsultCall, requestId: string, deadline: Deadline): Promise<ConsultResult> {
    this.#ensureHeld(key);
    const answer = await this.#reads.read(key, requestId, deadline);
    const { store, rounds, asked, answered } = answer;
    const value = answer.value?.traces ? await this.#shown(key, answer, requestId, deadline) : answer.value;
    return [store, encodeRegisterValue(value), rounds, asked, answered];
  }

  async #shown(
    key: RecordKey,
    { value }: RegisterAnswer,
    requestId: string,
    deadline: Deadline,
  ): Promise<RegisterValue | null> {
    return unlessBlank(await this.#traced.shown(value, { key, requestId, deadline }));
  }

  async onChange(message: Request, call: ChangeCall, deadline: Deadline): Promise<EditedChangeResult> {
    const [, , requestId] = message;
    const [, key, idempotencyId, body, contentType, ttlMs, session, kind, versions] = call;
    this.#ensureHeld(key);
    // A forwarded create is decoded as a put. That is safe, because its condition already requires the key to be absent.
    const { mutation } = mutationOf(message, { body, contentType, ttlMs }, 'put');
    const condition = conditionFromWire(kind, versions);
    const otherIds = extraOf(message, EXTRA.otherIds, otherRequestIds);
    const versionBase = extraOf(message, EXTRA.versionBase, whole);
    const sentPast = extraOf(message, EXTRA.past, bytes);
    const past = (sentPast && decodeRegisterValue(sentPast)) ?? undefined;
    const proposed = { mutation, condition, session: vectorOf(session), idempotencyId, otherIds, versionBase, past };
    const answer = await this.#registers.change(key, proposed, requestId, deadline);
    const { kind: verdictKind, version, timeMs, expiresAtMs, existed, writer, seen, counter } = answer.verdict;
    const { store, rounds, asked, answered } = answer;
    const result = [
      store,
      verdictKind,
      version,
      timeMs,
      expiresAtMs,
      existed,
      writer,
      rounds,
      asked,
      answered,
      vectorEntries(seen),
    ] as const;
    return mutation.kind === 'edit' ? [...result, counter ?? null] : result;
  }

  #ensureHeld(key: RecordKey): void {
    if (!this.#context.catalog.isReplicaHere(key)) throw noReplicaHere();
  }

  #servedHere({ asked, answered, hops, rounds, isByLease }: RegisterAnswer): Served {
    const { self, store } = this.#context;
    return { node: self.node, region: self.region, store: store.id, asked, answered, hops, rounds, isByLease };
  }
}

function servedBy(hop: Hop, store: StoreId, rounds: number, asked: number, answered: number): Served {
  return { node: hop.node, region: hop.region, store, asked, answered, hops: [hop], rounds: rounds + 1 };
}

/**
 * Encodes the versions of a condition for a forwarded write. The flag `orRemoved` is encoded by appending a 0 to the list.
 */
export function versionsToWire(condition: Condition): readonly number[] {
  const versions = versionsIn(condition);
  return 'orRemoved' in condition && condition.orRemoved ? [...versions, 0] : versions;
}

/**
 * Decodes the condition of a forwarded write.
 * @throws INTERNAL for a kind of condition that this release does not know
 */
export function conditionFromWire(kind: string, versions: readonly number[]): Condition {
  const removed = versions.length === 2 ? { orRemoved: true } : undefined;
  if (kind === 'always' || kind === 'present') return { kind };
  if (kind === 'absent') return versions[0] === undefined ? { kind } : { kind, seen: versions[0], ...removed };
  if (kind === 'versions') return { kind, versions };
  if (kind === 'seen') return { kind, version: versions[0] ?? 0, ...removed };
  throw new MeridianError('INTERNAL', `This node does not know the condition "${kind}".`);
}
