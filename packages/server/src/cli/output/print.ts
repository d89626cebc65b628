import { escapeControls } from '@meridian/core/base/control-characters';
import type { Dependencies, Output } from '../dependencies.ts';
import { isOpen } from './broken-outputs.ts';
import { escapeControlsExceptColours, type Style, styleFor } from './style.ts';

export function styles({ stdout, stderr, env }: Dependencies): { out: Style; err: Style } {
  return { out: styleFor(stdout, env), err: styleFor(stderr, env) };
}

/**
 * Writes the text with backpressure, so that a slow reader does not exhaust memory. Files and pipes get the exact
 * bytes. On a terminal, all control characters except colours are escaped, because any text may come from a key, a
 * value or a file.
 */
export async function print(output: Output, text: string | Uint8Array): Promise<void> {
  const shown = output.isTTY ? escapeControlsExceptColours(Buffer.from(text).toString()) : text;
  if (!isOpen(output) || output.write(shown) || !isOpen(output)) return;
  await new Promise<void>((resolve) => {
    const done = () => {
      for (const event of ['drain', 'close', 'error']) output.off(event, done);
      resolve();
    };
    for (const event of ['drain', 'close', 'error']) output.on(event, done);
  });
}

export function printLine(output: Output, line = ''): Promise<void> {
  return print(output, `${line}\n`);
}

/** Prints an informational line to stderr. With `--json` it is printed as an object, like all other output. */
export function printNotice(
  stderr: Output,
  text: string,
  { json }: { readonly json?: boolean },
  fields: object = { note: text },
): Promise<void> {
  return printLine(stderr, escapeControls(json ? JSON.stringify(fields) : text));
}
