/** An intended change in behaviour that makes tests of the previous release fail. */
export interface Difference {
  /** What changed, and why programs and operators are not harmed. */
  readonly reason: string;
  /** An old test that fails without the edits. The name is a regular expression. */
  readonly failingTest: readonly [file: string, name: string];
  /** Replacements in the old files. Skipping their tests instead would hide other differences. */
  readonly edits: readonly (readonly [file: string, before: string, after: string])[];
}

const ODD_VALUES = 'packages/client/src/odd-values.property.test.ts';
const GIVEN_OPTIONS = 'packages/client/src/given-options.test.ts';

/** Differences from `NEWEST`. Empty the list when that changes. */
export const DIFFERENCES: readonly Difference[] = [
  {
    reason:
      'The methods disputes, previewDropRestored, dropRestored and keepRows are new, and the tests list all methods.',
    failingTest: [ODD_VALUES, 'covers every call'],
    edits: [
      [
        ODD_VALUES,
        "['retireStore',",
        "['disputes', {}], ['previewDropRestored', { store: TEXT, cursor: orNone(TEXT, null) }], ['dropRestored', { store: TEXT }], ['keepRows', { store: TEXT }], ['retireStore',",
      ],
      [
        GIVEN_OPTIONS,
        "(['retireStore',",
        "[['disputes'], ['previewDropRestored', 'a', 'b']], (['dropRestored', 'keepRows', 'retireStore',",
      ],
    ],
  },
];
