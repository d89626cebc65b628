/** Histories that once broke a law, and that the random ones seldom reach. `history-text.ts` explains their form. */
export const RARE_HISTORIES: readonly (readonly [about: string, history: string])[] = [
  [
    'a second delete after the touch of a deleted counter',
    'limiter, lww: hit at 1 sending to 0 rank 2; hit at 0 to 1; delete at 1',
  ],
  [
    'a write-back of a field that a put has won',
    `versions, lww: put a=v0 at 0; heal; read at 2 client 1 valueContext; merge b=v3 at 1; merge b=v4 at 0;
    send at 1 to 0; read at 0; read at 1; heal; send at 2 to 1; save a=v10 at 0; merge a=v11 at 1;
    update a=v12 at 0 valueContext rank 1; send at 1 to 0; read at 0 valueContext;
    save a=v15 at 1 client 1; merge b=v16 at 2; send at 2 to 0; save a=v18 at 0; send at 0 to 1;
    send at 1 to 2; read at 0; read at 2 client 1 valueContext; send at 0 to 2`,
  ],
  [
    'a write-back at a store that lacks the put',
    `inner, lww, removal: put b=v0 at 0; heal; read at 1 valueContext; heal; add at 0;
    save b=v5 at 0 refusing; merge a=v6 at 0; merge a=v7 at 2; send at 0 to 2; read at 2; merge b=v10 at 1;
    merge b=v11 at 0; send at 1 to 0; read at 0 client 1; update a=v14 at 0 rank 1; merge a=v15 at 2;
    send at 0 to 2; read at 2 rank 1; add at 0; merge b=v19 at 1; merge b=v20 at 2; send at 1 to 2;
    read at 2 client 1 rank 1; send at 0 to 2; save a=v24 at 1 client 1; read at 1 rank 1;
    merge b=v26 at 0; merge b=v27 at 1; send at 0 to 1; read at 1; save b=v30 at 0`,
  ],
  [
    'a store that loses a field, and one inside it',
    `inner: put a=v1 at 0; heal; read at 1; clear at 1; save b=v2 at 1; merge a=v3 at 1; merge a=v4 at 2;
    send at 1 to 2; read at 2 valueContext; save a=v5 at 0; heal; update b=v6 at 0 valueContext`,
  ],
  [
    'the same where the last writer wins',
    `inner, lww: put b=v1 at 2; heal; clear at 0; read at 0; save a=v2 at 2; heal; merge a=v3 at 0;
    merge a=v4 at 1`,
  ],
  [
    'a write-back against the removal of an object that an increment has kept',
    `nested: put b=v0 at 0; heal; read at 2 client 1; clear at 2; add at 1; heal; merge b=v8 at 0;
    save a=v14 at 0 client 1`,
  ],
  [
    'a second delete of a counter whose TTL came after the first',
    `limiter: hit at 1 sending to 2 rank 1; hit at 0 sending to 1 rank 1; send at 2 to 0; delete at 0;
    hit at 1 to 2`,
  ],
  [
    'the same in three regions',
    `limiter: hit at 0 sending to 2 rank 1; hit at 1 sending to 0 rank 1; send at 2 to 1; delete at 0;
    hit at 2 to 1; delete at 1`,
  ],
  [
    'a put at a store that knows neither the value nor the changes before it',
    `flags: put a=blue at 2; heal; merge a=green at 1; read at 1; save a=green at 2; read at 2;
    merge a=green at 1; save a=blue at 0`,
  ],
  [
    'a loser that an unseen removal has made the winner',
    `inner: put b=v1 at 0; heal; merge b=v2 at 0; update b=v3 at 2; send at 0 to 2; read at 2 valueContext;
    clear at 1; heal; save b=v4 at 0`,
  ],
  [
    'a write-back of what a concurrent removal saw lose',
    `versions: put a=v1 at 1; heal; update b=v2 at 1; merge b=v3 at 0; send at 1 to 0; update a=v4 at 1;
    send at 0 to 1; read at 1; remove b at 0; save a=v5 at 0`,
  ],
  [
    'the same with a merge',
    `inner: put a=v1 at 1; heal; read at 1; save a=v2 at 0; merge a=v3 at 2; heal; merge a=v4 at 2;
    save b=v5 at 0; read at 0; save b=v6 at 1`,
  ],
  [
    'a second write-back of an object that has had many counters',
    `wide: widen at 0; add at 0; read at 0 client 1; add at 0; save b=v1 at 0 client 1; add at 0;
    save b=v2 at 0 client 1`,
  ],
  [
    'a change that shows only in a value which its client has not chosen',
    `inner: put a=v1 at 0; heal; merge b=v2 at 0; send at 0 to 1; update a=v3 at 1; merge b=v4 at 2;
    send at 0 to 2; read at 2 valueContext rank 2; add at 0; clear at 0; save a=v5 at 0; heal;
    update a=v6 at 1 valueContext`,
  ],
  [
    'an expired count, and a write-back of the next incarnation at a store that lacks both',
    'all: add at 2 ttl 1000; wait for 1500; put b=v1 at 0; read at 0; save a=v2 at 1',
  ],
  [
    'a write with the context of one value, at a store that lacks it',
    `flags: put a=blue at 2; heal; read at 1; save a=blue at 0; read at 2; save a=green at 0;
    send at 0 to 2; merge a=blue at 2; read at 2 valueContext; save b=red at 1; read at 1 valueContext;
    save a=green at 2`,
  ],
  [
    'a delete of an increment that only a write-back has brought to its store',
    'all, lww: add at 1; read at 1; save b=v1 at 0; delete at 0',
  ],
  [
    'a write-back of a loser, after a removal that has not seen the winning put',
    `inner: put a=v1 at 0; clear at 0; heal; merge a=v2 at 2; merge b=v3 at 0; update b=v4 at 1;
    send at 0 to 1; read at 1 valueContext rank 1; clear at 0; heal; save b=v5 at 0`,
  ],
  [
    'an increment at a store that lacks the value which is written back there',
    `versions: put b=v1 at 1; heal; merge a=v2 at 0; merge a=v3 at 1; send at 0 to 1;
    read at 1 client 1 valueContext; save b=v4 at 0 client 1; read at 0 client 1 valueContext; add at 1;
    save b=v5 at 1 client 1`,
  ],
  [
    'an increment in a write-back, which loses to an object that was made anew',
    `nested: put b=v0 at 0; heal; read at 0 client 1 valueContext rank 2; clear at 1; heal; merge b=v5 at 0;
    merge a=v6 at 0; send at 1 to 2; add at 1; save b=v9 at 1; read at 1 valueContext rank 1;
    read at 1 valueContext; save a=v12 at 0; update b=v13 at 0 valueContext; merge a=v14 at 1;
    merge b=v15 at 1; save b=v16 at 1`,
  ],
  [
    'a merge beside a put that loses to a delete',
    `all, lww, clocks 3600000 0 0: add at 0; delete at 0; add at 1; send at 1 to 0; update a=v1 at 1;
    merge a=v2 at 0`,
  ],
  [
    'a loser in the ledger, which ends when a merge has said',
    `lives, lww: put a=v1 at 1; create b=v2 at 1 ttl 1000; put b=v3 at 0; wait for 600; heal; touch at 1;
    wait for 600; create b=v4 at 1`,
  ],
  [
    'a write-back at a store that lacks the one before it, which has marked the same count',
    `meanwhile: add at 2; heal; read at 0 client 1; save b=v1 at 0 client 1; add at 2; read at 0 client 1;
    save b=v2 at 1 client 1; read at 1 client 1; save a=v3 at 0 client 1`,
  ],
  [
    'a delete of a put that hides a change which its store got later',
    'all, lww: create b=v1 at 0; read at 0; save b=v2 at 1; send at 0 to 1; drain at 1',
  ],
  [
    'the same with a count',
    `wide, lww: widen at 2; heal; read at 1 rank 2; heal; add at 2 burst; read at 2 valueContext;
    drain at 0; save a=v7 at 0; send at 2 to 0; drain at 0; save a=v10 at 0 refusing; send at 2 to 0;
    send at 2 to 0`,
  ],
  [
    'a second write-back, after a first one at a store that lacked what had won',
    `meanwhile: add at 1; heal; reset at 1; add at 2; read at 2; heal; save a=v1 at 0; read at 0;
    reset at 1; save a=v2 at 1; save a=v3 at 1`,
  ],
  [
    'a delete of a write-back at a store that still lacks what was read',
    'all, lww: create a=v1 at 1; read at 1; save b=v2 at 0; delete at 0',
  ],
  [
    'the same, if both stores have created the key and the other one goes on',
    `hash, lww: create b=v1 at 0; create a=v2 at 1; read at 1; save b=v3 at 0; delete at 0;
    create b=v4 at 1 ttl 1000`,
  ],
  [
    'a client saves again after a delete, at a store that has other changes and lacks what it had read',
    `all, lww: create a=v1 at 1; add at 0; read at 1; save b=v2 at 0; delete at 0; save a=v3 at 0;
    merge a=v4 at 0; delete at 0`,
  ],
  [
    'the same, if the store has no other changes and the client had read a counted field',
    `all, lww: create a=v1 at 1; add at 1; read at 1; save b=v2 at 0; delete at 0; save a=v3 at 0;
    merge a=v4 at 0; delete at 0`,
  ],
  [
    'a stale write-back wins over a put that had read a merge which its store lacks',
    `inner, lww: put a=v0 at 0; heal; merge b=v5 at 2; read at 2; read at 0 client 1; save a=v12 at 1;
    save b=v13 at 1 client 1; clear at 1`,
  ],
  [
    'the same, if that merge has created the key, and the key is deleted',
    `all, lww: create a=w1 at 1; add at 0; read at 0 client 1; read at 1; save b=w2 at 0; save a=v3 at 0 client 1;
    merge a=v6 at 0; delete at 0`,
  ],
  [
    'the same, if the stale write-back finds only the tombstone of that put',
    `all, lww: create a=w1 at 1; add at 0; read at 0 client 1; read at 1; save b=w2 at 0; delete at 0;
    save a=v3 at 0 client 1; merge a=v6 at 0; delete at 0`,
  ],
  [
    'a removal after a put that had read ahead of its store has lost to one from another store',
    `fields, lww: put a=v1 at 0; heal; merge b=v2 at 2; read at 2; save a=v3 at 1; update a=v4 at 0; send at 0 to 1;
    remove b at 1`,
  ],
  [
    'the same with an edit and a delete',
    `all, lww: put a=v1 at 0; read at 0 client 1; create a=v2 at 2; read at 2; save b=v3 at 1; save a=v4 at 0 client 1;
    send at 0 to 1; add at 1; delete at 1`,
  ],
  [
    'a write-back from a fast clock, which wins with the fields that it has read',
    'all, lww, clocks 2000 0 2000: put b=v0 at 0; heal; update a=v9 at 2; read at 2; save b=v5 at 1; delete at 1',
  ],
  [
    'a write-back beside a merge into an object that has outlived its removal',
    `inner: put b=v0 at 1; heal; read at 1; save a=v3 at 2; merge b=v9 at 0; clear at 2; heal; merge a=v21 at 1;
      save b=v22 at 2`,
  ],
  [
    'a put of one sibling, at a store that lacks the other one, which has taken over an increment',
    `versions: put a=v0 at 0; read at 0; add at 0; send at 0 to 2; save b=v11 at 0; merge b=v12 at 0;
    update b=v13 at 2; send at 0 to 2; read at 2 valueContext rank 2; save b=v17 at 0`,
  ],
  [
    'the same, if it has taken over a merge',
    `versions: put a=v0 at 0; read at 0; merge a=v1 at 0; send at 0 to 2; save b=v2 at 0; merge b=v3 at 0;
    update b=v4 at 2; send at 0 to 2; read at 2 valueContext rank 2; save b=v5 at 0`,
  ],
  [
    'the same, if it has taken over the start of a count',
    `versions: put a=v0 at 0; read at 0; add at 0; send at 0 to 2; save b=v1 at 0; add at 0; update b=v2 at 2;
    send at 0 to 2; read at 2 valueContext rank 1; save b=v3 at 0`,
  ],
  [
    'the same, if it has taken over the middle of a count',
    `versions: put a=v0 at 0; add at 0; read at 0; add at 0; send at 0 to 2; save b=v1 at 0; add at 0;
    update b=v2 at 2; send at 0 to 2; read at 2 valueContext rank 1; save b=v3 at 0`,
  ],
  [
    'a put of a sibling with a folded increment, at a store that still has that as a count',
    `versions: put a=v0 at 0; read at 0; send at 0 to 2; save b=v1 at 0; add at 0; update b=v2 at 2; send at 0 to 2;
    update a=v3 at 2 valueContext; read at 2 valueContext rank 1; save b=v4 at 0`,
  ],
  [
    'the same, if the store of that count has folded it, and so left no mark',
    `versions: put a=v0 at 0; put a=v1 at 2; heal; add at 2; heal; update a=v2 at 2 valueContext;
    read at 2 valueContext rank 1; save b=v3 at 0`,
  ],
  [
    'the same, if the other sibling had taken over an earlier increment',
    `versions: put a=v0 at 0; read at 0; add at 0; send at 0 to 2; save b=v1 at 0; add at 0; update b=v2 at 2;
    send at 0 to 2; update a=v3 at 2 valueContext; read at 2 valueContext rank 1; save b=v4 at 0`,
  ],
  [
    'a put of one sibling, at a store that gets an increment before the other sibling, which has taken it over',
    `versions: put a=v0 at 0; heal; add at 0; send at 0 to 2; update a=v1 at 2; update a=v2 at 1; merge a=v3 at 2;
    send at 1 to 2; read at 2 valueContext; save a=v4 at 1`,
  ],
  [
    'the same, if the put includes an increment of that field by another store',
    `versions: put a=v0 at 0; add at 1; send at 1 to 2; add at 0; update b=v1 at 2; send at 0 to 2;
    read at 2 valueContext rank 1; save b=v2 at 0`,
  ],
  [
    'a put of one sibling, whose client knows of an increment only from the early mark of the other sibling',
    `versions: put a=v0 at 2; heal; add at 2; update b=v1 at 0; merge b=v2 at 2; send at 0 to 2;
    read at 2 valueContext; save b=v3 at 1; update b=v4 at 0; merge b=v5 at 1; read at 1 valueContext rank 1;
    save b=v6 at 2; send at 2 to 0`,
  ],
  [
    'a touch of a key that a fast clock has seen end',
    'all, clocks 2000 0 0: add at 0 ttl 1000; put b=v1 at 1 ttl 1000; send at 1 to 0; merge b=v2 at 0; touch at 1',
  ],
  [
    'a put of one version, after another that has left a part of the conflict',
    `inner: put a=v0 at 1; heal; merge b=v1 at 0; merge b=v2 at 2; send at 0 to 2; read at 2 valueContext;
    save b=v3 at 0; merge a=v4 at 1; merge a=v5 at 0; send at 1 to 0; read at 0 client 1 valueContext; heal;
    save a=v6 at 0 client 1; update b=v7 at 0 valueContext`,
  ],
  [
    'a delete after a write-back at a store that lacked many increments',
    'wide, lww: widen at 1; add at 1; heal; add at 1 burst; read at 1; save b=v1 at 0; send at 0 to 1; drain at 1',
  ],
  [
    'a second write-back after that, beside a new increment',
    'wide, lww: widen at 1; add at 1; heal; add at 1 burst; read at 1; save b=v1 at 0; add at 1; heal; save a=v2 at 1',
  ],
  [
    'a delete after two write-backs, of which the first has missed many increments',
    `wide: widen at 1; add at 1; send at 1 to 0; add at 1 burst; read at 0; save a=v1 at 0; send at 0 to 1;
    save a=v2 at 1; drain at 1`,
  ],
];
