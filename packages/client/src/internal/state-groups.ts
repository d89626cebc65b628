/**
 * A node's abnormal states, grouped by the operator action that they require.
 * `docs/operations/node-states.md` has a section for each group.
 */
export const STATE_GROUPS: readonly { readonly action: string; readonly states: readonly string[] }[] = [
  { action: 'Wait', states: ['starting', 'verifying', 'catching-up', 'bootstrapping', 'stopping'] },
  {
    action: 'Fix the configuration',
    states: ['other-cluster', 'disputed', 'joining', 'refused', 'refused-empty', 'cut-off'],
  },
  {
    action: 'Fix the storage',
    states: ['no-database', 'stalled', 'disk-full', 'store-failing', 'damaged', 'incomplete'],
  },
  { action: 'Decide', states: ['majority-lost', 'keys-lost', 'shut-out', 'empty-alone', 'left'] },
];
