// An interactive zsh, the default shell of macOS, takes a comment for arguments and rejects a pattern that matches no file.
import { globSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { describe, expect, it } from 'vitest';

const root = resolve(import.meta.dirname, '../..');
const pages = globSync(['*.md', '{deploy,docs,examples,packages,test}/**/*.md'], {
  cwd: root,
  exclude: ['**/node_modules', '**/dist'],
}).toSorted();

const SHELL_BLOCK = /^ *```(?:sh|bash|zsh|shell|console)\n(.*?)^ *```$/gms;
const HERE_DOCUMENT = /<<-?'?(\w+)'?([^\n]*)\n.*?^\s*\1$/gms;
/** An escaped character, or a parameter such as `$?`. */
const HARMLESS = /^(?:\\.|\$[?*#]|\$\{[^}]*\})/s;
/** A comment, a pattern, a placeholder or a reference to the history. A lone `[` is the command `test`. */
const SPECIAL = /^(?:[#?*!]|\[(?! )|<[\w-]+>)/;

const shellBlocksOf = (page: string): string[] => Array.from(page.matchAll(SHELL_BLOCK), ([, block = '']) => block);

/** Each place that zsh would not take as it is meant, with the rest of its line. */
function trapsIn(block: string): string[] {
  const traps: string[] = [];
  const closers: string[] = [];
  let rest = block.replace(HERE_DOCUMENT, '$2');
  while (rest !== '') {
    const closer = closers.at(-1);
    let token = (closer === "'" ? undefined : HARMLESS.exec(rest)?.[0]) ?? /^\$\(|^./s.exec(rest)?.[0] ?? rest;
    if (token === closer) closers.pop();
    else if (isTrap(rest, closer)) {
      const [line = ''] = rest.split('\n', 1);
      traps.push(line);
      if (token === '#') token = line;
    } else closers.push(...openedBy(token, closer));
    rest = rest.slice(token.length);
  }
  return [...traps, ...closers.map((closer) => `no closing ${closer}`)];
}

function isTrap(rest: string, closer: string | undefined): boolean {
  if (closer === "'") return false;
  // Double quotes do not protect from the history.
  return closer === '"' ? rest.startsWith('!') : SPECIAL.test(rest);
}

/** The character that closes what this token opens, if it opens anything. */
function openedBy(token: string, closer: string | undefined): string[] {
  if (closer === "'") return [];
  if (token === '$(') return [')'];
  return closer !== '"' && (token === '"' || token === "'") ? [token] : [];
}

it.each(pages)('the commands of %s can be pasted into zsh', (page) => {
  expect(shellBlocksOf(readFileSync(join(root, page), 'utf8')).flatMap(trapsIn)).toEqual([]);
});

describe('this check', () => {
  it('finds the pages, and shell blocks in lists too', () => {
    expect(pages).toEqual(expect.arrayContaining(['README.md', 'docs/guide/strong.md', 'packages/client/README.md']));
    expect(shellBlocksOf('```yaml\na\n```\n1. Run:\n   ```sh\n   b\n   ```\n')).toEqual(['   b\n']);
  });

  it.each([
    "make run # it's ready",
    '# first\nmake run',
    'curl http://host/kv?raw',
    'echo "$(curl http://host/kv?raw)"',
    'meridian list cart*',
    'meridian put list [1]',
    'meridian get <key>',
    'echo "done!now"',
    "echo 'open",
  ])('rejects %j', (block) => {
    expect(trapsIn(block)).toHaveLength(1);
  });

  it.each([
    `curl 'http://host/kv?raw' -d '["a!",\n"#"]'`,
    'echo "$(cat "a?") it\'s *" $? \\*',
    '[ -f a ] && sort <a >b',
    'cat >a <<END\n# [a]\nEND\n',
  ])('accepts %j', (block) => {
    expect(trapsIn(block)).toEqual([]);
  });
});
