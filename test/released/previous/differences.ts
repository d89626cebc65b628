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

/** Differences from `NEWEST`. Empty the list when that changes. */
export const DIFFERENCES: readonly Difference[] = [
  {
    reason: 'The methods refillStore, withSession and close are new, and the tests list all methods.',
    failingTest: [ODD_VALUES, 'covers every call'],
    edits: [
      [ODD_VALUES, "['retireStore',", "['refillStore', { store: TEXT }], ['retireStore',"],
      ['packages/client/src/given-options.test.ts', "['retireStore',", "['refillStore', 'retireStore',"],
      [ODD_VALUES, "'endpoint', 'session'", "'endpoint', 'session', 'withSession', 'close'"],
      [
        'packages/client/src/given-options.test.ts',
        "'endpoint', 'session'",
        "'endpoint', 'session', 'withSession', 'close'",
      ],
    ],
  },
  {
    reason:
      'After a lost response, a write without a ticket asks its node for the result. No node can apply that request.',
    failingTest: ['packages/client/src/lost-answers.test.ts', 'a write is sent again only with an idempotency key'],
    edits: [
      [
        'packages/client/src/lost-answers.test.ts',
        'async (_url, init) =>\n',
        "async (url, init) =>\n    (url as string).includes('/result-of/') ? refused(404, 'ROUTE_NOT_FOUND')() :\n",
      ],
      [
        'test/support/usual-form.ts',
        '    const request = {',
        "    if (pathname.startsWith('/result-of/')) return Promise.resolve(new Response('', { status: 404 }));\n    const request = {",
      ],
      [
        'packages/client/src/client.test.ts',
        "    await expect(client().put('k', 1)).rejects.toMatchObject({ wasSent: true });\n    await expect(client().batch",
        "    await expect(client().put('k', 1)).rejects.toMatchObject({ wasSent: true });\n    expect(seen.splice(3).map(({ url }) => url.split('/')[1])).toEqual(['result-of', 'result-of']);\n    await expect(client().batch",
      ],
    ],
  },
  {
    reason: 'A read that is a POST is sent once more if its connection breaks, as a GET is.',
    failingTest: ['packages/client/src/client.test.ts', 'repeats a read whose connection breaks'],
    edits: [
      [
        'packages/client/src/transaction/transaction.test.ts',
        "{ turn: true }), lost]);\n    await client.transaction((tx) => tx.get('a').then(end))",
        "{ turn: true }), refused(503, 'SHUTTING_DOWN')]);\n    await client.transaction((tx) => tx.get('a').then(end))",
      ],
      [
        'packages/client/src/client.test.ts',
        'wasSent: true });\n    expect(seen).toHaveLength(4);',
        'wasSent: true });\n    expect(seen).toHaveLength(5);',
      ],
    ],
  },
  {
    reason: 'With maxInFlight: 1, reads and writes wait in one queue again, as in 0.8.0.',
    failingTest: ['packages/client/src/slots.test.ts', 'share 1 slots'],
    edits: [['packages/client/src/slots.test.ts', "it.each([1, 4])('share", "it.each([2, 4])('share"]],
  },
  {
    reason: 'The client has new options, and the tests list all options.',
    failingTest: ['packages/client/src/odd-values.property.test.ts', 'in the options of constructor'],
    edits: [
      [
        'packages/client/src/odd-values.property.test.ts',
        "'repeated', 'takeOver'),",
        "'repeated', 'takeOver', 'retryUnsent', 'autoBatch'),",
      ],
    ],
  },
  {
    reason: 'A reset for the reason `namespace` can keep all keys, so its deletes wait for a lagging node too.',
    failingTest: ['packages/client/src/watch/event-order.test.ts', 'if its namespace was replaced'],
    edits: [
      [
        'packages/client/src/watch/event-order.test.ts',
        "'namespace' });\n    expect(take('ready', { stalenessMs: null }))",
        "'namespace' });\n    expect(take('ready', { stalenessMs: 0 }))",
      ],
    ],
  },
];
