import { MeridianError } from '@meridian/core/base/errors';
import { type Definition, definitionKey } from '@meridian/core/cluster/definitions/namespace-definition';
import { ZERO_BALLOT } from '@meridian/core/consensus/paxos/ballot';
import type { ChangeRequest } from '@meridian/core/consensus/paxos/change';
import { proposalAsRecord, type RegisterValue } from '@meridian/core/consensus/paxos/register';
import { EMPTY_VECTOR } from '@meridian/core/record/causality/version-vector';
import { type RunningRequest, startRequest } from '../runtime/deadline.ts';
import { notReady } from '../runtime/errors.ts';
import type { RequestOptions } from '../service/request.ts';
import type { ChosenDefinition } from '../store/catalog/known-definitions.ts';
import { encodeDefinition, parseDefinition } from '../store/catalog/stored-definition.ts';
import type { NodeContext } from '../store/context.ts';
import type { RowToMerge } from '../store/rows/merge-rows.ts';
import type { Strong } from '../strong/strong.ts';
import { broadcastDefinition } from './broadcast-definition.ts';
import { buildChosenValueRow } from './chosen-rows.ts';

type Dependencies = Pick<NodeContext, 'calls' | 'catalog' | 'clock' | 'localStore' | 'peers' | 'self'>;

/**
 * Reads and changes the definitions in the catalog: a namespace, the layout, or the tokens and roles. Each is a
 * register that is changed by consensus, so concurrent changes apply one after the other, and all nodes see the same
 * definition.
 */
export class DefinitionRegisters<Stored extends object = Definition> {
  readonly #context: Dependencies;
  readonly #registers: Strong['proposer'];

  constructor(context: Dependencies, registers: Strong['proposer']) {
    this.#context = context;
    this.#registers = registers;
  }

  /**
   * Reads a definition from a majority of the voters, and updates this node's copy of it.
   * @throws QUORUM_UNAVAILABLE
   */
  async refresh(name: string, options: RequestOptions): Promise<ChosenDefinition<Stored>> {
    const { requestId, deadline } = startRequest(this.#context.clock, options);
    const key = definitionKey(name);
    const { value, readEvidence } = await this.#registers.read(key, requestId, deadline).catch(this.#nameMissingVoters);
    const isNew = (value?.version ?? 0) > (this.#context.catalog.chosenDefinition(name)?.version ?? 0);
    if (isNew && readEvidence?.ballot) void this.#saveUnlessVoter(buildChosenValueRow(key, readEvidence.ballot, value));
    return this.#learn(name, value);
  }

  /** The error names regions, whose other stores may well be up. */
  readonly #nameMissingVoters = (error: unknown): never => {
    if (!(error instanceof MeridianError) || error.code !== 'QUORUM_UNAVAILABLE') throw error;
    const { catalog, peers, self } = this.#context;
    const down = catalog.voters.flatMap(({ store }) => (store === self.store || peers.isStoreLive(store) ? [] : store));
    if (down.length === 0) throw error;
    const detail = `Changes of namespaces, tokens and the layout need a majority of the voting stores. Unreachable: ${down.join(', ')}.`;
    throw new MeridianError(error.code, `${error.message} ${detail}`, error.figures);
  };

  /**
   * A store that does not vote gets nothing from Paxos. After a restart in isolation, it must still reject a revoked
   * token. A failure is reported by the store, and replication brings the row again.
   */
  async #saveUnlessVoter(row: RowToMerge): Promise<void> {
    const { catalog, localStore } = this.#context;
    if (!catalog.isReplicaHere(row.key)) await localStore.merge([row]).catch(() => undefined);
  }

  /** Updates the catalog with a chosen value. It takes records, which have no ballot, so any ballot will do. */
  #learn(name: string, value: RegisterValue | null): ChosenDefinition<Stored> {
    const record = proposalAsRecord(value ? { ballot: ZERO_BALLOT, value } : undefined);
    if (record) this.#context.catalog.learn(name, record);
    return { definition: parseDefinition<Stored>(record), version: value?.version ?? 0 };
  }

  /**
   * Changes a definition, and retries if another change intervened between the read and the write. `change` returns the new
   * definition, or `undefined` to keep the old one. When this resolves, all connected nodes use the new definition.
   * `afterRead` runs before each call of `change`, to read or change what else it depends on.
   * @throws QUORUM_UNAVAILABLE, OUTCOME_UNKNOWN, and any error of `change`
   */
  async change<Changed extends Stored | undefined>(
    name: string,
    options: RequestOptions,
    change: (currentDefinition: Stored | undefined) => Changed,
    afterRead?: (currentDefinition: Stored | undefined) => Promise<void> | undefined,
  ): Promise<Changed> {
    const request = startRequest(this.#context.clock, options);
    for (;;) {
      const known = this.#context.catalog.chosenDefinition(name);
      const { definition: currentDefinition, version } = await this.refresh(name, request);
      // Say this node knows version 7, but the majority has version 5, because its stores were rolled back. Running
      // nodes would ignore a change written as version 6. So write the known definition again until the register is
      // back at 7.
      if (known?.definition && known.version > version) {
        await this.#write(name, known.definition, version, request);
        continue;
      }
      if (afterRead) await afterRead(currentDefinition);
      const newDefinition = change(currentDefinition);
      if (newDefinition === undefined || (await this.#write(name, newDefinition, version, request)))
        return newDefinition;
    }
  }

  /** A compare-and-set: returns false if the register no longer has `version`. On success, notifies the peers. */
  async #write(name: string, definition: object, version: number, request: RunningRequest): Promise<boolean> {
    const value = { body: encodeDefinition(definition), contentType: 'application/json', ttlMs: null };
    const proposed: ChangeRequest = {
      mutation: { kind: 'put', value },
      condition: { kind: 'seen', version },
      session: EMPTY_VECTOR,
      idempotencyId: null,
    };
    const key = definitionKey(name);
    const {
      verdict,
      value: current,
      chosenBallot,
    } = await this.#registers
      .change({ key, requestId: request.requestId, deadline: request.deadline }, proposed)
      .catch((error: unknown) => {
        throw isOutcomeUnknown(error) ? unconfirmedChangeError(error) : error;
      });
    this.#learn(name, current);
    // `repeated` means that this same write had already been applied.
    if (verdict.kind !== 'changed' && verdict.kind !== 'repeated') return false;
    if (!chosenBallot) return true;
    const row = buildChosenValueRow(key, chosenBallot, current);
    // A stalled disk must not delay the response beyond the request's timeout.
    const saving = request.deadline.race(this.#saveUnlessVoter(row), notReady).catch(() => undefined);
    await Promise.all([broadcastDefinition(this.#context, row, request), saving]);
    return true;
  }
}

/** Whether the error leaves open if a write took effect. */
export function isOutcomeUnknown(error: unknown): error is MeridianError {
  return error instanceof MeridianError && error.code === 'OUTCOME_UNKNOWN';
}

function unconfirmedChangeError({ figures: details }: MeridianError): MeridianError {
  return new MeridianError(
    'OUTCOME_UNKNOWN',
    'Too few stores confirmed this configuration change in time, so it may or may not take effect. Send the same request again to find out.',
    details,
  );
}
