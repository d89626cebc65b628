/**
 * The phases of an online layout change. A phase starts only when every store has saved the previous phase to disk and has
 * finished its work for it. So nodes are at most one phase apart, and only adjacent phases must be compatible.
 * - `stable`: no change is in progress. The layout is the new one (`after`) of the last change.
 * - `announced`: the new replicas start to get writes too.
 * - `copying`: they copy the existing data.
 * - `both`: a quorum needs a majority of the old replicas and a majority of the new ones (a joint quorum).
 * - `rewriting`: strong keys that move are written again, so that a majority of their new replicas has them.
 * - `switched`: the new replicas form quorums alone.
 * - `cleaning`: the old replicas delete the data that has moved.
 */
export type LayoutPhase = 'stable' | 'announced' | 'copying' | 'both' | 'rewriting' | 'switched' | 'cleaning';

/** Selects the replicas of the old layout, of the new one, or of both. */
export type LayoutSide = 'before' | 'after' | 'both';

interface PhaseRules {
  /** Which layout's replicas get every write in this phase. */
  readonly stored: LayoutSide;
  /** Which layout's replicas serve requests and form quorums in this phase. */
  readonly deciding: LayoutSide;
}

export const PHASE_RULES: Readonly<Record<LayoutPhase, PhaseRules>> = {
  stable: { stored: 'after', deciding: 'after' },
  announced: { stored: 'both', deciding: 'before' },
  copying: { stored: 'both', deciding: 'before' },
  both: { stored: 'both', deciding: 'both' },
  rewriting: { stored: 'both', deciding: 'both' },
  switched: { stored: 'both', deciding: 'after' },
  cleaning: { stored: 'after', deciding: 'after' },
};

const ORDER: readonly LayoutPhase[] = ['stable', 'announced', 'copying', 'both', 'rewriting', 'switched', 'cleaning'];

/** The phases of one change, in order. */
export const CHANGE_PHASES: readonly LayoutPhase[] = ORDER.slice(1);

export function phaseAfter(phase: LayoutPhase): LayoutPhase {
  return ORDER[(ORDER.indexOf(phase) + 1) % ORDER.length]!;
}

/**
 * The phase in which the rollback starts if a layout change is cancelled in `phase`. A rollback is a change with the two layouts
 * swapped. Returns `undefined` if there is no change, or if it is too late because the old replicas are deleting their data.
 * For a cancelled change from layout A to layout B:
 * - Before `switched`, every quorum has included a majority of A. So A can form quorums alone immediately, which is the
 *   rollback's phase `switched`.
 * - In `switched`, B has formed quorums alone. So the rollback must start with joint quorums, in its phase `both`.
 */
export function phaseAfterCancel(phase: LayoutPhase): LayoutPhase | undefined {
  if (phase === 'stable' || phase === 'cleaning') return undefined;
  return phase === 'switched' ? 'both' : 'switched';
}
