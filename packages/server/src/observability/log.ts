import { writeSync } from 'node:fs';
import { escapeControls } from '@meridian/core/base/control-characters';
import { type Logger, type LoggerOptions, levels, pino } from 'pino';
import type { LogFields } from '../ports/log.ts';
import { LogOutput } from './log-output.ts';

export interface LogOptions {
  readonly level: string;
  readonly format: 'json' | 'pretty';
  readonly node: string | undefined;
  readonly region?: string;
}

const STDOUT = 1;
/** The pause before the next attempt if the reader is not reading. */
const RETRY_MS = 100;

/** Writes structured logs to stdout, one line per event. */
export function openLog({ level, format, node, region }: LogOptions): Logger {
  const base = { node, region };
  const options = {
    ...levelOptions(level),
    base,
    timestamp: pino.stdTimeFunctions.isoTime,
    formatters: { level: (label: string) => ({ level: label }) },
  };
  const output = new LogOutput({
    write: (bytes) => writeSync(STDOUT, bytes),
    retryLater: (retry) => void setTimeout(retry, RETRY_MS).unref(),
    onLost: (linesLost) =>
      log.warn(
        { event: 'log.lines_dropped', linesLost },
        'log lines were dropped because stdout was blocked; check the process that collects the log',
      ),
  });
  process.once('exit', () => output.flush());
  const log = pino(options, format === 'pretty' ? prettyStream(output) : jsonStream(output));
  return log;
}

/** Events of the audit log are written at every level except `silent`. */
function levelOptions(level: string): Pick<LoggerOptions, 'level' | 'hooks'> {
  const severityMin = levels.values[level] ?? 0;
  if (level === 'silent' || severityMin <= (levels.values.info as number)) return { level };
  return {
    level: 'info',
    hooks: {
      logMethod(args, write, severity) {
        if (severity >= severityMin || (args[0] as Partial<LogFields>).event?.startsWith('audit.'))
          write.apply(this, args);
      },
    },
  };
}

/** Escapes control characters, because events contain client-chosen keys and paths, and logs are read on terminals. */
function jsonStream(output: LogOutput): { write(line: string): void } {
  return { write: (line) => output.write(escapeControls(line)) };
}

/** Fields that the start of the line already shows. */
const NOT_SHOWN: ReadonlySet<string> = new Set(['level', 'time', 'msg', 'node', 'region']);

/** A human-readable format: time, level, node, message, then the fields. */
function prettyStream(output: LogOutput): { write(line: string): void } {
  return {
    write: (line) => {
      const event = JSON.parse(line) as Record<string, unknown>;
      const fields = Object.entries(event)
        .filter(([name]) => !NOT_SHOWN.has(name))
        .map(([name, value]) => `  ${name}=${typeof value === 'string' ? value : JSON.stringify(value)}`);
      const time = String(event.time).slice(11, 23);
      const text = `${time} ${String(event.level).padEnd(5)} ${String(event.node)} ${String(event.msg)}${fields.join('')}`;
      output.write(`${escapeControls(text).replaceAll('\n', '\\n')}\n`);
    },
  };
}
