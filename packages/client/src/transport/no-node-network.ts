/** The stub that replaces `node-network.ts` in the build for browsers and edge runtimes. */
export function nodeNetwork(): undefined {
  return undefined;
}
