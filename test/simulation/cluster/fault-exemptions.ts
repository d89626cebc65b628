/**
 * What the checks of the workloads let pass after a wrong clock or a retirement. A soak counts the runs that have used each, and
 * `workloads/fault-exemptions.test.ts` has steps that need it. The mixed workload has a table of its own for its eventual keys.
 */
export const FAULT_EXEMPTIONS = {
  // A clock of the cluster has been wrong. The first three also hold for a request while a node that has woken is behind in time.
  'strong-reply-unjudged': 'The mixed workload no longer compares the replies of a strong namespace with its model.',
  'strong-value-unjudged': 'Nor does it compare what a request has left, if the clock jumps while that is read.',
  'seen-after-expiry': 'A read may show a value that has expired by right clocks.',
  'expired-early': 'A value with a TTL may be hidden, dropped or removed before its end.',
  'cursor-past-expiring-value': 'A cursor may be past a value with a TTL that its watcher was not sent.',
  'no-event-when-shown-again': 'A watcher gets no event when a value that had expired for a while is shown again.',
  'watcher-lacks-removed-key': 'A watcher may lack a key from the future that only some of its replicas have removed.',

  // The run retires stores, and nobody waits for what those have.
  'prolonged-but-removed': 'One store may remove a value as expired that another has prolonged.',
  'tombstone-removed-early': 'The tombstone of a register may be removed while a replica has an older value.',
};

export type FaultExemption = keyof typeof FAULT_EXEMPTIONS;
