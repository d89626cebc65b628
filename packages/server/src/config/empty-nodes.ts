// The cluster file's `emptyNodesWait` setting: whether a node with an empty store waits for its cluster before it serves.

const TIME_PATTERN = /^\d{4}-\d\d-\d\dT[\d:.]+(?:Z|[+-]\d\d:\d\d)$/;
/**
 * `meridian init` sets `emptyNodesWait` to a time this far in the future. All stores of a new cluster are empty, and
 * until that time its first node can serve before the others have started, without an operator's command.
 */
const SETUP_PERIOD_MS = 6 * 3_600_000;

/** The wall-clock time from which the setting `emptyNodesWait` applies: 0 if always, `undefined` if never. */
export function parseEmptyNodesWait(
  settingValue: unknown,
  errorAt: (at: string, what: string) => Error,
): number | undefined {
  if (settingValue === undefined || settingValue === false) return undefined;
  if (settingValue === true) return 0;
  const fromMs =
    typeof settingValue === 'string' && TIME_PATTERN.test(settingValue) ? Date.parse(settingValue) : Number.NaN;
  if (Number.isNaN(fromMs))
    throw errorAt('emptyNodesWait', 'expected true, false or a time such as 2027-01-31T18:00:00Z');
  return fromMs;
}

/** The value that `init` writes. */
export function initialEmptyNodesWait(): string {
  return new Date(Date.now() + SETUP_PERIOD_MS).toISOString().replace(/\.\d+/, '');
}
