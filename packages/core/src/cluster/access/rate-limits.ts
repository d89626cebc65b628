/** How many requests a client may send. */
export interface Rate {
  /** The sustained number of requests per second. Greater than 0. */
  readonly perSecond: number;
  /** How many requests a client may send in a burst after an idle period. At least 1. */
  readonly burst: number;
}

/** The rate limits in the cluster file. Each applies to the sum of a client's requests at all nodes of a region. */
export interface RateLimits {
  readonly perToken: Rate | undefined;
  readonly perAddress: Rate | undefined;
  /** Rates by the name of a role. They replace `perToken` for tokens that have that role. */
  readonly byRole: ReadonlyMap<string, Rate>;
}

/** The rate of a client with these roles: the highest rate among its roles, or else `perToken`. */
export function rateForRoles({ perToken, byRole }: RateLimits, roles: readonly string[]): Rate | undefined {
  let highest: Rate | undefined;
  for (const role of roles) {
    const rate = byRole.get(role);
    if (rate && (!highest || rate.perSecond > highest.perSecond)) highest = rate;
  }
  return highest ?? perToken;
}
