/**
 * A node's abnormal states, grouped by the operator action that they require.
 * `docs/operations/runbooks.md` has a table of them. The less obvious states:
 * - `verifying`: the node is checking with its peers that its disk was not rolled back.
 * - `disputed`: its cluster file differs from a peer's, and no layout is agreed yet.
 * - `refused`: other nodes reject it. `refused-empty`: another node rejects it, and it has no data yet.
 * - `cut-off`: it is isolated from the rest of its region.
 * - `damaged`: its store's files are corrupt. `incomplete`: its store has lost rows that other replicas have.
 * - `majority-lost`, `keys-lost`: data is gone, because most replicas were lost, or the only one is corrupt.
 * - `shut-out`: its disk is fenced.
 * - `empty-alone`: its store is empty, and it has not reached a node with data.
 * - `departing`: a layout change is removing it. `left`: it has left the cluster.
 */
export const STATE_GROUPS: readonly { readonly action: string; readonly states: readonly string[] }[] = [
  { action: 'Wait', states: ['starting', 'verifying', 'catching-up', 'bootstrapping', 'stopping', 'departing'] },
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
