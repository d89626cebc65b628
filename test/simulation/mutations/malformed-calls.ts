import { type Mutation, scenario } from './mutation.ts';

const PROTOCOL = 'packages/core/src/protocol';

/** Bugs of a node that gets a call with a malformed field. */
export const MALFORMED_CALL_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'malformed-extra-field-is-skipped': {
    rule: 'a malformed extra field fails its whole message, unless that is a ping',
    edits: [
      {
        file: `${PROTOCOL}/declaration.ts`,
        find: 'if (!onSkipped || !(error instanceof MalformedBytes)) throw error;\n  onSkipped(error);',
        replacement: 'if (!(error instanceof MalformedBytes)) throw error;\n  onSkipped?.(error);',
      },
    ],
    foundBy: scenario('malformed-calls', 'writeIsMalformed'),
  },
  'malformed-write-fails-its-batch': {
    rule: 'a malformed write does not fail the other writes of its call',
    edits: [
      {
        file: `${PROTOCOL}/calls/eventual.ts`,
        find: 'if (error instanceof MalformedBytes) return null;',
        replacement: '',
      },
    ],
    foundBy: scenario('malformed-calls', 'oneWriteOfManyIsMalformed'),
  },
};
