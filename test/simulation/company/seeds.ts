/** Seeds above this one mix all operations of all doors on the same keys. */
export const COMPANY_SEEDS = 3_000_000;
