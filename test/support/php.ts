import { globSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { filledOnce } from './cache-directory.ts';
import { libraryDirectories, unpackDebianPackages } from './debian-packages.ts';
import { MissingError } from './missing-error.ts';
import { requireDownload } from './requirements.ts';
import type { Command } from './web-program.ts';

const PACKAGES = ['php-cli', 'php-redis', 'php-laravel-framework', 'php-symfony-cache', 'php-symfony-lock'];
/** phpredis needs igbinary to be loaded first. */
const EXTENSIONS = ['ctype', 'iconv', 'mbstring', 'tokenizer', 'igbinary', 'redis'];

/**
 * Returns the command that starts Debian's PHP with phpredis, Laravel and Symfony, without the machine's `php.ini`. The
 * first test that needs them unpacks them in the user's cache directory.
 * @throws MissingError if that is not possible
 */
export function php(): Command {
  const directory = unpacked();
  // apt does not download a dependency that the machine has already.
  const roots = [join(directory, 'root'), '/'];
  const all = (pattern: string) =>
    roots.flatMap((root) => globSync(pattern, { cwd: root }).map((path) => join(root, path)));
  const first = (pattern: string) => all(pattern)[0] ?? missing();
  const settings = [
    `include_path="${all('usr/share/php').join(delimiter)}"`,
    `zend_extension="${first('usr/lib/php/*/opcache.so')}"`,
    ...EXTENSIONS.map((name) => `extension="${first(`usr/lib/php/*/${name}.so`)}"`),
  ];
  const libraries = libraryDirectories(directory).map((path) => join(directory, path));
  return {
    program: first('usr/bin/php[0-9]*'),
    args: ['-n', ...settings.flatMap((setting) => ['-d', setting])],
    env: { LD_LIBRARY_PATH: libraries.join(delimiter) },
  };
}

function unpacked(): string {
  try {
    return filledOnce(`debian-${PACKAGES.join('+')}`, (directory) => unpackDebianPackages(directory, PACKAGES));
  } catch {
    requireDownload('PHP');
    return missing();
  }
}

function missing(): never {
  throw new MissingError(`PHP is missing. The tests need an apt-get that can download ${PACKAGES.join(', ')}.`);
}
