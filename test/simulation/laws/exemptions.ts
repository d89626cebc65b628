/**
 * All that the laws let pass, each with a history that breaks a law without it. One that a user can notice is explained in
 * docs/guide/guarantees.md or docs/reference/merge-edge-cases.md. `history-text.ts` explains the form of the histories.
 */
export const EXEMPTIONS = {
  // Law 1: replicas agree.
  'dead-records-differ': {
    why: 'Each replica removes a dead record at its own moment.',
    history: 'lives, removal: put a=v1 at 0; delete at 0; heal; collect at 1',
  },
  'ending-losers-differ': {
    why: 'Where clocks differ, replicas may drop an expiring value from the ledger at different moments.',
    history: `lives, lww, clocks 0 0 200: put a=v1 at 0 ttl 1000; put a=v2 at 1; send at 0 to 1; send at 1 to 0;
      put a=v3 at 0; put a=v4 at 2; send at 2 to 1; put a=v5 at 1; wait for 600; put a=v6 at 2`,
  },

  // Law 3: what was written shows.
  'key-ends-as-a-whole': {
    why: 'A write ends with the TTL that another one gave the key, unless a longer TTL is sure to count.',
    history: 'hash: create a=v1 at 0; create b=v2 at 1 ttl 1000',
  },
  'loser-keeps-its-end': {
    why: 'A value in the ledger is not prolonged with the winner.',
    history: `lives, lww: put a=v1 at 1; create b=v2 at 1 ttl 1000; put b=v3 at 0; wait for 600; heal; touch at 1;
      wait for 600; create b=v4 at 1`,
  },
  'former-life': {
    why: 'What belongs to an ended or deleted key goes when the key is created again.',
    history: 'all: add at 2 ttl 1000; wait for 1500; put b=v1 at 0',
  },
  'gone-at-earlier-write': {
    why: 'What a replica no longer showed when it took a write stays gone. That loss was judged then.',
    history: 'number: add at 1; add at 0 ttl 1000; wait for 1500; heal; add at 0; touch at 0',
  },
  'merge-needs-its-key': {
    why: 'A merge without `create` goes with a delete that it had not seen, or if somebody saw the key end.',
    history: 'again: put b=v1 at 0; heal; delete at 2; merge b=v2 at 1',
  },
  'merge-goes-with-deleted-put': {
    why: 'A merge without `create` also goes with a concurrent put that loses to a delete.',
    history: `all, lww, clocks 3600000 0 0: add at 0; delete at 0; add at 1; send at 1 to 0; update a=v1 at 1;
      merge a=v2 at 0`,
  },
  'new-object-ends-conflict': {
    why: 'An edit that has to make the object around its field drops the versions of that object which had lost.',
    history: 'inner: put b=v1 at 1; heal; read at 0; add at 0; clear at 0; save b=v2 at 0; merge a=v3 at 0',
  },
  'merge-replaced-equal-content': {
    why: 'A merge in another region or sibling replaces the field of a put if it has replaced equal content.',
    history: 'flags: put a=hold at 0; merge a=go at 0; put a=hold at 1',
  },

  // Law 4: a write-back changes only what its client has changed.
  'repeated-values': {
    why: 'Where a field gets the same value twice, the judge cannot tell which write shows.',
    history: 'flags: put a=red at 1; heal; read at 2; save a=red at 1; merge a=red at 1',
  },
  'loses-with-its-put': {
    why: 'What a put wrote or had read loses with it to a concurrent write or removal of the whole object.',
    history: 'nested: put b=v1 at 1; heal; add at 1; update b=v2 at 1; read at 0; save b=v3 at 1',
  },
  'loser-written-back': {
    why: 'Who writes a loser back makes it the winner, which lacks what the former one had won.',
    history: `inner: put b=v1 at 2; heal; merge a=v2 at 2; update a=v3 at 1; send at 2 to 1; read at 1 valueContext;
      save a=v4 at 1; heal; update b=v5 at 0 valueContext rank 1`,
  },
  'loser-outlives-its-key': {
    why: 'A value in the ledger keeps its own TTL, so it can have fields of an expired key that the next key lacks.',
    history: `hash, lww: create a=v1 at 1; add at 1; create a=v2 at 0; heal; create a=v3 at 2 ttl 1000; wait for 1500;
      heal; create b=v4 at 1`,
  },
  'write-back-restores-object': {
    why: 'A put that changes an inner object can win with all its members against a removal of that object.',
    history: 'inner: put a=v1 at 0; heal; read at 1; clear at 1; save b=v2 at 1',
  },
  'write-back-missed-put': {
    why: 'A put that has missed another put or a delete competes with merges even for fields that it left alone.',
    history: 'fields: put a=v1 at 0; read at 0; update a=v2 at 0; merge a=v3 at 0; save b=v4 at 0',
  },
  'write-back-missed-expiry': {
    why: 'A put of a prolonged key competes with merges that have created it again where it had expired.',
    history: `all: put b=v1 at 0 ttl 1000; heal; touch at 0; wait for 1500; read at 0; create b=v2 at 2;
      save a=v3 at 2`,
  },
  'merge-replaces-only-copy': {
    why: 'A replica that has a merged field only from a write-back cannot replace the merge itself, which it lacks.',
    history: `versions: put b=v0 at 0; heal; read at 1 client 1; merge a=v6 at 1; merge a=v7 at 2; send at 1 to 2;
      read at 2 valueContext; save b=v10 at 1; save a=v12 at 1 client 1; remove a at 1`,
  },
  'clocks-decide-at-lagging-store': {
    why: 'If a replica lacks the value that a client replaces, unequal clocks may make that value the winner.',
    history: `versions, clocks 0 0 2000: put a=v1 at 1; heal; merge b=v2 at 1; update b=v3 at 2; send at 1 to 2;
      read at 2 valueContext; save b=v4 at 1`,
  },
  'unfetched-value-may-include-count': {
    why: 'A replica that lacks the one value which a client has read keeps its own increments in a sibling.',
    history: `versions: put b=v1 at 1; heal; merge a=v2 at 0; merge a=v3 at 1; send at 0 to 1;
      read at 1 client 1 valueContext; save b=v4 at 0 client 1; read at 0 client 1 valueContext; add at 1;
      save b=v5 at 1 client 1`,
  },
  'unclear-count': {
    why: 'If an object has too many counts for a context, a put may leave the present object as a sibling.',
    history: 'wide: widen at 1; add at 1; send at 1 to 0; add at 1 burst; read at 0; save a=v1 at 1',
  },
  'unclear-count-after-put': {
    why: 'One increment is enough for that sibling, if another put has meanwhile replaced most of the counts.',
    history: 'wide: widen at 1; heal; read at 1; add at 0; save a=v1 at 1; read at 0; heal; add at 0; save a=v2 at 0',
  },

  // Law 5: a write adds at most one value.
  'versions-of-conflict': {
    why: 'While a field is in conflict, each sibling shows once for each version of that field.',
    history: 'versions: put a=v1 at 0; put a=v2 at 1; put a=v3 at 2; merge b=v4 at 0; merge b=v5 at 1',
  },
  'conflict-written-out-twice': {
    why: 'Puts that each replace one version of the same conflict each write out the other versions.',
    history: `versions: put a=v1 at 0; heal; merge b=v2 at 0; merge b=v3 at 1; merge b=v4 at 2; heal;
      update a=v5 at 0 valueContext; update a=v6 at 1 valueContext; update a=v7 at 2 valueContext`,
  },

  // Law 6: nothing of an ended or deleted key shows.
  'written-back-after-end': {
    why: 'A put is a new write, so it keeps what it had read until the put itself is deleted or over.',
    history: 'all: put a=v1 at 0; read at 0; delete at 0; save b=v2 at 1',
  },
  'old-key-written-into-new': {
    why: 'A put of what was read from the old key makes the old and the new key one.',
    history: 'all: create a=v1 at 0; read at 0; send at 0 to 2; merge b=v2 at 2; delete at 0; save a=v3 at 1',
  },
  'written-while-both-lived': {
    why: 'Two keys that were created apart are one if somebody wrote while both were alive.',
    history: `lives: create a=v1 at 0; send at 0 to 2; merge b=v2 at 0; add at 1; send at 0 to 1; add at 1;
      delete at 2`,
  },
  'beginnings-within-skew': {
    why: 'Unequal clocks cannot tell which of two keys was created first, so they may be one.',
    history: `again, clocks 2000 0 3600000: put b=v1 at 0; create a=v2 at 2; send at 2 to 1; delete at 1;
      create a=v3 at 1; merge b=v4 at 2`,
  },
  'other-version-outlives-delete': {
    why: 'Who replaces one version of a conflict keeps the others as siblings, even against a concurrent delete.',
    history: `all: put a=v1 at 0; heal; merge a=v2 at 0; merge a=v3 at 1; heal; update b=v4 at 0 valueContext;
      delete at 1`,
  },
  'unfetched-value-outlives-delete': {
    why: 'The siblings in which a replica keeps its increments for a value that it lacks outlive a concurrent delete.',
    history: `counts: put a=v0 at 2; read at 2; update b=v1 at 2; save b=v2 at 0; heal; drain at 1; add at 0;
      update b=v3 at 2 valueContext; read at 2 valueContext; save a=v4 at 0`,
  },
  'unclear-count-outlives-delete': {
    why: 'The sibling that a put leaves in an object with too many counts outlives a delete by the same client.',
    history: 'wide: widen at 1; add at 1; send at 1 to 0; add at 1 burst; read at 0; save a=v1 at 1; drain at 1',
  },
  'created-after-lagging-delete': {
    why: 'Where the last writer wins, a new key is one with a deleted key that the deleting replica had not got.',
    history: 'all, lww: create a=v1 at 1; read at 1; save b=v2 at 0; delete at 0; merge a=v3 at 1; add at 0',
  },
  'replica-behind-client': {
    why: 'A replica that lacks what one of its writers had read need not keep laws 4, 6 and 9 until it has that.',
    history: `all: put a=v1 at 0; heal; delete at 1; put b=v2 at 1; put b=v3 at 2; send at 2 to 1;
      read at 1 valueContext; save b=v4 at 0`,
  },

  // Law 8: no write is rejected without a reason.
  'context-has-less-than-seen': {
    why: 'A replica that lacks what a client has read gives it a context without that, which may be refused.',
    history: 'fields, lww: put a=v1 at 0; read at 0; save a=v2 at 1; heal; save a=v3 at 0 refusing',
  },

  // Law 9: a removal holds or is listed.
  'removal-of-another-key': {
    why: 'A delete or removal is not listed if the key was also created where its replica did not know of it.',
    history: 'lives, clocks 0 2000 0: create a=v1 at 0; send at 0 to 2; add at 1; delete at 2',
  },
  'left-out-field-beside-put': {
    why: 'A field that a put has left out is not listed beside another value, even one that has expired.',
    history: 'all: put a=v1 at 0 ttl 1000; heal; merge a=v2 at 1; put b=v3 at 0; update a=v4 at 2',
  },
  'left-out-field-set-anew': {
    why: 'A field that a put has left out is not listed if a merge elsewhere has set it without finding it there.',
    history: 'all: put a=v1 at 0; heal; put b=v2 at 0; put a=v3 at 0; merge b=v4 at 1',
  },

  // Steps that are not played, so that no law judges them.
  'no-put-ahead-of-own-write': {
    why: 'No client puts at a replica that lacks its last write, because a node first tries to fetch that.',
    history: 'counts: put a=v1 at 0; read at 0; add at 2; save a=v2 at 2; save a=v3 at 0; read at 0; drain at 0',
  },
  'no-put-of-expired-value': {
    why: 'No client writes back an end that has passed, because a node refuses that.',
    history: 'all: put a=v1 at 1 ttl 1000; read at 1; touch at 1; wait for 1500; save a=v2 at 0',
  },
  'no-delete-at-lagging-store': {
    why: 'No client sends a delete for which the node would first have to fetch what that client has seen.',
    history: `counts: put b=v1 at 1; heal; read at 0 client 1; reset at 2; save b=v2 at 2 client 1;
      drain at 1 client 1`,
  },
  'no-delete-of-one-value': {
    why: 'No client deletes one of several values, because the judge takes each delete for one of the whole key.',
    history: `counts: put b=v1 at 0; read at 0 client 1; update b=v2 at 0; save a=v3 at 0 client 1;
      read at 0 valueContext; drain at 0`,
  },
} satisfies Record<string, { readonly why: string; readonly history: string }>;

export type Exemption = keyof typeof EXEMPTIONS;

/** Whether the exemption excuses a case, which then counts as a use. */
export type Exempt = (name: Exemption, applies: boolean | undefined) => boolean;
