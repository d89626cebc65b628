import { quoteForShell } from '../../output/printable.ts';
import { PIPE_TO_IMPORT } from '../import-command.ts';

/** The information about an input file that is needed to suggest shell commands for it. */
export interface InputFile {
  readonly name: string;
  /** The command that decompresses the file, or an empty string. */
  readonly unpack: string;
}

/** The command that converts the file with a `jq` program and imports the result. */
export function jqCommand(program: string, { name, unpack }: InputFile, flags = ''): string {
  const file = name === 'stdin' ? 'FILE' : quoteForShell(name);
  const jq = `jq -c ${quoteForShell(program)}`;
  const convert = unpack === '' ? `${jq} ${file}` : `${unpack} ${file} | ${jq}`;
  return `${convert} ${PIPE_TO_IMPORT}${flags}`;
}
