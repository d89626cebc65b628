import { escapeControls } from '@meridian/core/base/control-characters';
import { parseObject } from '../input/json-object.ts';
import type { Style } from '../output/style.ts';

/** pino's numeric log levels. Nodes log the level names. */
const LEVEL_NUMBERS: Readonly<Record<string, number>> = {
  trace: 10,
  debug: 20,
  info: 30,
  warn: 40,
  error: 50,
  fatal: 60,
};
const WARNING = 40;
/** For each level: its lowest number, and the label and color with which it is shown. */
const LEVELS: readonly (readonly [number, string, Parameters<Style>[0]])[] = [
  [50, 'error', 'red'],
  [WARNING, 'warn', 'yellow'],
  [30, 'info', 'green'],
  [0, 'debug', 'dim'],
];
const HIDDEN_FIELDS = new Set(['level', 'time', 'msg', 'pid', 'hostname', 'node', 'region', 'name']);

/**
 * Formats a node's JSON log line for humans, as `node │ level message fields`. Returns `undefined` for
 * lines below the warning level, unless `isVerbose`.
 */
export function formatLogLine(node: string, line: string, isVerbose: boolean, style: Style): string | undefined {
  const event = parseObject(line);
  const start = `${style('dim', `${node} │`)} `;
  if (!event) return line.trim() === '' ? undefined : start + escapeControls(line);
  const level = typeof event.level === 'number' ? event.level : (LEVEL_NUMBERS[String(event.level)] ?? 30);
  if (level < WARNING && !isVerbose) return undefined;
  const [, name, color] = LEVELS.find(([from]) => level >= from) ?? [0, 'info', 'green' as const];
  const fields = Object.entries(event)
    .filter(([field]) => !HIDDEN_FIELDS.has(field))
    .map(([field, value]) => style('dim', `${field}=`) + escapeControls(fieldText(value)));
  return [start + style(color, name.padEnd(5)), escapeControls(fieldText(event.msg ?? '')), ...fields].join(' ');
}

function fieldText(value: unknown): string {
  if (typeof value !== 'object' || value === null) return String(value);
  const { message } = value as { message?: unknown };
  return typeof message === 'string' ? JSON.stringify(message) : JSON.stringify(value);
}
