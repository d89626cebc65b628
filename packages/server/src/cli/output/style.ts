import { styleText } from 'node:util';
import { escapeControls } from '@meridian/core/base/control-characters';
import type { Output } from '../dependencies.ts';

type TextFormat = 'bold' | 'dim' | 'red' | 'green' | 'yellow' | 'cyan';

/** The ANSI escape sequences that turn these text formats on and off. */
const FORMAT_SEQUENCES = new RegExp(`(${String.fromCharCode(0x1b)}\\[(?:1|2|22|3[12369])m)`);

/** Colours text for a stream: if it is a terminal and NO_COLOR is not set, or always if FORCE_COLOR is set. */
export type Style = (format: TextFormat, text: string) => string;

export function styleFor(output: Output, env: Readonly<Record<string, string | undefined>>): Style {
  const isForced = env.FORCE_COLOR !== undefined && env.FORCE_COLOR !== '0';
  const isOn = isForced || (output.isTTY === true && !env.NO_COLOR && env.TERM !== 'dumb');
  return (format, text) => (isOn ? styleText(format, text, { validateStream: false }) : text);
}

/** Escapes all control characters in a text, except the colour sequences that a `Style` has added. */
export function escapeControlsExceptColours(text: string): string {
  return text
    .split(FORMAT_SEQUENCES)
    .map((part, at) => (at % 2 === 0 ? escapeControls(part) : part))
    .join('');
}
