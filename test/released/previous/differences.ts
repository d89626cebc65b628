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
const MEANINGS = 'packages/client/src/odd-values.testing.ts';
const OPTIONS = 'packages/client/src/given-options.test.ts';
const PROXY_SAFE = 'packages/client/src/proxy-safe-form.test.ts';

/** Differences from `NEWEST`. Empty the list when that changes. */
export const DIFFERENCES: readonly Difference[] = [
  {
    reason:
      'Each write has its own id in Accept, so that nodes recognize a duplicate. The request is otherwise the same.',
    failingTest: [ODD_VALUES, 'in the arguments of put$'],
    edits: [
      [
        ODD_VALUES,
        'fromEntries(new Headers(headers))',
        String.raw`fromEntries([...new Headers(headers)].map(([name, text]) => [name, text.replace(/;write-id=[\w.]+/, '')]))`,
      ],
    ],
  },
  {
    reason: 'The methods inspectKey, metricsSummary, rings and startAlone are new, and the tests list all methods.',
    failingTest: [ODD_VALUES, 'covers every call'],
    edits: [
      [ODD_VALUES, "'ring',", "'ring', 'inspectKey',"],
      [ODD_VALUES, "['list', 'listPage', 'watch', 'mirror']", "['list', 'listPage', 'watch', 'mirror', 'rings']"],
      [ODD_VALUES, 'acceptLoss', 'acceptLoss metricsSummary startAlone'],
      [OPTIONS, "['ring', 'k'],", "['ring', 'k'], ['inspectKey', 'k'],"],
      [OPTIONS, "'acceptLoss'", "'acceptLoss', 'metricsSummary', 'rings', 'startAlone'"],
      [OPTIONS, 'preferenceList: []', 'preferenceList: [], replicas: []'],
    ],
  },
  {
    reason: 'The listing option sizes is new, and the tests list all options.',
    failingTest: [ODD_VALUES, 'in the options of list$'],
    edits: [[ODD_VALUES, "'conflicts', 'dryRun'", "'conflicts', 'sizes', 'dryRun'"]],
  },
  {
    reason: 'A TTL of Infinity means no expiry, as in 0.7.0. It was rejected in 0.8.0.',
    failingTest: [ODD_VALUES, 'in the arguments of touch$'],
    edits: [[MEANINGS, "odd === 'null' ? null", "odd === 'null' || odd === Infinity ? null"]],
  },
  {
    reason: 'isReady accepts a timeout of Infinity, which was rejected.',
    failingTest: [ODD_VALUES, 'in the arguments of isReady$'],
    edits: [
      [
        ODD_VALUES,
        "'isReady', { timeoutMs: orNone(DURATION",
        "'isReady', { timeoutMs: orNone({ ...DURATION, meaning: LIMIT.meaning }",
      ],
      [MEANINGS, "(arrived === '1' &&", "arrived === String(meant) || (arrived === '1' &&"],
    ],
  },
  {
    reason: 'A lone surrogate in a value becomes U+FFFD, as in 0.7.0. It was rejected in 0.8.0.',
    failingTest: [ODD_VALUES, 'in the arguments of putText$'],
    edits: [
      [MEANINGS, 'String(value).isWellFormed() ? String(value) : NONSENSE', 'String(value).toWellFormed()'],
      [MEANINGS, "(typeof odd === 'string' && odd.isWellFormed())", "typeof odd === 'string'"],
    ],
  },
  {
    reason:
      "After a gateway's 403, a write is resent with its plain method, because some gateways forbid POST. The first request was not applied, and a second 403 reaches the caller.",
    failingTest: [PROXY_SAFE, 'no other answer with status 403'],
    edits: [
      [
        PROXY_SAFE,
        'status });\n    expect(lines).toHaveLength(1)',
        'status });\n    expect(lines).toHaveLength(status === 403 ? 2 : 1)',
      ],
    ],
  },
];
