// Parses the staleness bound of a read: how far out of date the returned value may be.

const MS_PER_UNIT: Readonly<Record<string, number>> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000 };

/**
 * Describes what `parseStalenessMs` accepts, for error messages. A unit is required, since a bare number could mean
 * seconds or milliseconds.
 */
export const STALENESS_FORMAT_HINT = 'a time with its unit, such as 1500ms, 5s, 2m or 1h';

/** Parses a duration such as `5s` into whole milliseconds. Returns `undefined` if the text is not a valid duration. */
export function parseStalenessMs(text: string): number | undefined {
  const [, count, unit = ''] = /^(\d{1,9}(?:\.\d{1,3})?)(ms|s|m|h)$/.exec(text) ?? [];
  return count === undefined ? undefined : Math.round(Number(count) * (MS_PER_UNIT[unit] as number));
}
