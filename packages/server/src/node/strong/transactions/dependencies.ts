// Types and helpers shared by the transaction components.

import type { NamespaceId } from '@meridian/core/base/ids';
import { recordKey } from '@meridian/core/base/ids';
import type { Deadline } from '../../runtime/deadline.ts';
import type { DurableAcceptor } from '../registers/durable-acceptor.ts';
import type { AttemptDecider } from '../registers/intents/decisions.ts';
import type { IntentProposer } from '../registers/intents/intent-proposer.ts';
import type { IntentReads } from '../registers/intents/intent-reads.ts';
import type { StatusCache } from '../registers/intents/status-cache.ts';
import type { OperationCall } from '../registers/proposing/operation-run.ts';

/** The register components that transactions depend on. */
export interface IntentDependencies {
  readonly intentProposer: IntentProposer;
  /** Determines whether an attempt to commit a transaction has succeeded. `statusCache` caches the outcomes. */
  readonly decisions: AttemptDecider;
  readonly statusCache: StatusCache;
  readonly intentReads: IntentReads;
  readonly acceptor: DurableAcceptor;
}

/** The context of a request that works on several keys of one namespace. */
export interface NamespaceCall {
  readonly namespace: NamespaceId;
  readonly requestId: string;
  readonly deadline: Deadline;
  /** For a batch of transactions: whether the node that forwarded one of them may have stopped waiting for it. */
  readonly isAbandonedBySender?: () => boolean;
}

export function callForKey({ namespace, requestId, deadline }: NamespaceCall, key: string): OperationCall {
  return { key: recordKey(namespace, key), requestId, deadline };
}

/** How much a commit attempt on this many keys counts against the node's limit on concurrent work (`LoadWindow`). */
export function windowSlotsFor(keyCount: number): number {
  return keyCount === 1 ? 1 : keyCount >> 1;
}
