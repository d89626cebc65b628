export interface LogFields {
  /**
   * A code such as `store.corrupt`, written as a literal in the call. Operators filter and alert on it, so a released
   * code never changes, while its message may. `npm run log-events` updates docs/reference/log-events.md.
   */
  readonly event: `${string}.${string}`;
  readonly [field: string]: unknown;
}

/**
 * One line per event, fields first as in pino. The message says what happened, and for a warning or error also what
 * follows or what to do. Never log a value, a token or a secret.
 */
export interface Log {
  debug(fields: LogFields, message: string): void;
  info(fields: LogFields, message: string): void;
  warn(fields: LogFields, message: string): void;
  error(fields: LogFields, message: string): void;
}
