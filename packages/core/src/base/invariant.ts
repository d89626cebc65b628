/**
 * Assertions for the invariants that storage, replication and consensus rely on. A broken invariant is
 * a bug in Meridian. The operation that detects it fails before it stores anything, and the log
 * identifies the invariant. The simulator counts it as a violation.
 */
export class BrokenInvariant extends Error {
  override readonly name = 'BrokenInvariant';
}

/**
 * `rule` states what must be true, as a sentence without data.
 * @throws BrokenInvariant
 */
export function invariant(holds: boolean, rule: string): asserts holds {
  if (!holds)
    throw new BrokenInvariant(`An invariant is broken: ${rule}. This is a bug in Meridian. Please report it.`);
}
