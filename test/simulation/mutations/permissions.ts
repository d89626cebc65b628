import { type Mutation, scenario } from './mutation.ts';

/** A client holds up no key that it may only read. */
export const RIGHTS_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'turn-by-right-on-other-key': {
    rule: 'a reservation needs permission to change its own key',
    edits: [
      {
        file: 'packages/server/src/node/service/permissions.ts',
        find: 'guard.mayChange(given[0] as string, given[1] as string)',
        replacement: 'guard.mayChangeIn(given[0] as string)',
      },
    ],
    foundBy: scenario('rights', 'readsWithTurns'),
  },
  'read-only-keys-not-forwarded': {
    rule: 'the meeting node learns which keys of a transaction its client may only read',
    edits: [
      {
        file: 'packages/core/src/protocol/calls/strong.ts',
        find: 'readOnlyKeys: extra(52, list(key, TRANSACTION_OPERATIONS_MAX)),',
        replacement: '',
      },
    ],
    foundBy: scenario('rights', 'readsForUpdate'),
  },
  'retry-takes-turn-on-read-only-keys': {
    rule: 'an update that has lost a conflict reserves only the keys that it may change',
    edits: [
      {
        file: 'packages/server/src/node/kv/update.ts',
        find: 'without(read, options.readOnlyKeys)',
        replacement: 'read',
      },
    ],
    foundBy: scenario('rights', 'slowScriptOnEventualKeys'),
  },
};
