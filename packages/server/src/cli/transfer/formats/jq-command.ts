import { shellWord } from '../../output/printable.ts';
import { INTO_IMPORT } from '../import-command.ts';

/** A file that was read, as commands about it need it. */
export interface InputFile {
  readonly name: string;
  /** The command that decompresses it, or an empty text. */
  readonly unpack: string;
}

/** The command that converts the file with a `jq` program and imports the result. */
export function jqCommand(program: string, { name, unpack }: InputFile, flags = ''): string {
  const file = name === 'stdin' ? 'FILE' : shellWord(name);
  const jq = `jq -c ${shellWord(program)}`;
  const convert = unpack === '' ? `${jq} ${file}` : `${unpack} ${file} | ${jq}`;
  return `${convert} ${INTO_IMPORT}${flags}`;
}
