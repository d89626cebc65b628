import { parseDocument } from 'yaml';
import { SettingError } from './setting-error.ts';

/**
 * Parses a YAML file. It may have merge keys (`<<`), as Compose files do.
 * @throws SettingError with a one-line message, if the file is invalid or its aliases expand too much
 */
export function parseYaml(path: string, text: string): unknown {
  const document = parseDocument(text, { prettyErrors: true, uniqueKeys: true, merge: true });
  const [failure] = document.errors;
  if (failure?.code === 'MULTIPLE_DOCS')
    throw new SettingError(
      path,
      "expected one document, found '---' and a second one: remove the '---', or the second YAML document",
    );
  if (failure) throw new SettingError(path, firstLine(failure));
  try {
    return document.toJS({ maxAliasCount: 100 });
  } catch (error) {
    // An alias without an anchor, or nested aliases that would exhaust memory.
    throw new SettingError(path, firstLine(error as Error));
  }
}

function firstLine({ message }: Error): string {
  return message.split('\n')[0]?.replace(/:$/, '') ?? 'is not YAML';
}
