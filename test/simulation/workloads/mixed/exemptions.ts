/** All that the judge of eventual keys lets pass. A run counts the keys that have used each, and `examples.ts` has steps that need it. */
export const EXEMPTIONS = {
  // The key is no longer judged, and its replicas only have to agree. Only the first reason counts.
  retirements: 'The run retires stores, and nobody waits for what those have.',
  'wrong-clock': 'A clock of the cluster has been wrong.',
  'several-open-requests': 'A write may belong to several open requests, because one was forwarded or comes late.',
  'equal-values': 'A context names one of several values that the oracle cannot tell apart.',
  'other-order-of-members': 'A context names an object whose members now have another order.',
  'unjudged-key-in-request': 'The value may come from another key of the request, which is not judged.',

  // The oracle takes a piece of metadata from the product's record.
  'copied-life': 'The record says that a put has joined an earlier incarnation of the key.',
  'copied-unknown-wins': 'The record says that a put cannot know its wins.',
  'copied-dispute': 'The record says that a put disputes a field.',
  'copied-end': 'A TTL that counts from the write ends when the record says, up to 10 seconds late.',

  // A reply is accepted.
  'watch-of-absent-key':
    'A watched key that was written, but has no value before or after, may count as changed or not.',
  'delete-of-one-writes-nothing':
    'A delete of one value may write nothing, because the key may no longer show that value.',
  'delete-of-one-is-refused':
    'A delete of one value may get CONDITION_FAILED from a store that has other writes than its client has read.',
  'unsupported-in-layout-change':
    'While the layout changes, a node may refuse a request although its store holds all the keys.',

  // A write does something else than it would in a single place.
  'not-sequential': 'The key has several values, shown or hidden, or the write has a context.',

  // The ledger lists a loser in another way.
  'ledger-earlier-form': 'An earlier form of an object stands for a version that is still in conflict.',
  'ledger-earliest-end': 'If two stores move one value to the ledger, it may end as early as either knew.',
  'ledger-either-form': 'A value that lost as a whole is listed with the changes that any store which moved it had.',
  'ledger-field-lost-before': 'A write has one entry, so a field that loses again is listed as it first was.',

  // An acknowledged write is missing.
  'lost-disk': 'Only a disk had the write that was then lost.',
};

export type Exemption = keyof typeof EXEMPTIONS;
