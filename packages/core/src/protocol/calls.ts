// The remote calls that one node makes to another, in a `request` message.

import { CONSENSUS_CALLS } from './calls/consensus.ts';
import { EVENTUAL_CALLS } from './calls/eventual.ts';
import { OPERATION_CALLS } from './calls/operations.ts';
import { REPAIR_CALLS } from './calls/repair.ts';
import { ROW_CALLS } from './calls/rows.ts';
import { STRONG_CALLS } from './calls/strong.ts';
import type { ValueOf } from './codec.ts';

export const CALLS = {
  ...EVENTUAL_CALLS,
  ...STRONG_CALLS,
  ...CONSENSUS_CALLS,
  ...ROW_CALLS,
  ...REPAIR_CALLS,
  ...OPERATION_CALLS,
};

export type CallKind = keyof typeof CALLS;

/** A call of one of these kinds, such as `{ kind: 'read', key }`. */
export type Call<Kinds extends CallKind = CallKind> = {
  readonly [Kind in Kinds]: { readonly kind: Kind } & ValueOf<(typeof CALLS)[Kind]['call']>;
}[Kinds];

export type Result<Kind extends CallKind> = ValueOf<(typeof CALLS)[Kind]['result']>;
