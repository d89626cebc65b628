// The syntax of durations, in flags, parameters, settings and imported files alike.

const MS_PER_UNIT = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 };

/** Describes what `parseDurationMs` accepts without a `bareUnit`, for messages. */
export const DURATION_FORMS = 'a time with its unit, such as 1500ms, 5s, 2m, 1h or 7d';

/**
 * Parses a duration such as `1.5s` into whole milliseconds. Returns `undefined` if the text is not a valid duration.
 * A number without a unit could mean anything, so it is valid only if it is whole and the caller names its `bareUnit`.
 */
export function parseDurationMs(text: string, bareUnit?: 's'): number | undefined {
  const textWithUnit = /^\d+$/.test(text) ? text + (bareUnit ?? '') : text;
  const [, count, unit] = /^(\d+(?:\.\d{1,3})?)(ms|s|m|h|d)$/.exec(textWithUnit) ?? [];
  const ms = Math.round(Number(count) * MS_PER_UNIT[unit as keyof typeof MS_PER_UNIT]);
  return Number.isSafeInteger(ms) ? ms : undefined;
}
