import { existsSync, globSync, readFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { describe, expect, it } from 'vitest';

const root = resolve(import.meta.dirname, '../..');
/** What a path may be relative to: ARCHITECTURE.md leaves out the directories that all of its paths would begin with. */
const BASES = ['.', 'packages/server/src', 'packages/core/src'].map((base) => join(root, base));
const pages = globSync(['*.md', 'docs/**/*.md'], { cwd: root }).toSorted();

/** A page without its fenced blocks, where links and back-ticks mean nothing. */
const proseOf = (page: string): string => readFileSync(join(root, page), 'utf8').replace(/^```[\s\S]*?^```$/gm, '');

interface Link {
  readonly target: string;
  readonly anchor: string | undefined;
}

function relativeLinks(prose: string): readonly Link[] {
  return [...prose.matchAll(/\]\(([^)\s]+)\)/g)]
    .map(([, href = '']) => href)
    .filter((href) => !/^[a-z]+:/.test(href))
    .map((href) => {
      const [target = '', anchor] = href.split('#');
      return { target, anchor };
    });
}

/** The anchors of a page's headings, as forges make them. */
function anchorsOf(prose: string): readonly string[] {
  return [...prose.matchAll(/^#+ (.+)$/gm)].map(([, heading = '']) =>
    heading
      .toLowerCase()
      .replace(/[^\p{L}\p{N} _-]/gu, '')
      .replaceAll(' ', '-'),
  );
}

const DIRECTORIES =
  /^(packages|test|docs|bin|examples|\.ci|ports|adapters|node|http|config|observability|cli|causality|changes|edits|objects|shown|released|resp|placement|coordination|replication|wire)\//;
const SOURCE = /^[\w.-]+\.(ts|mjs|cjs|md)$/;

/** What stands in back-ticks and looks like a path of this repository; patterns with a `*` do not. */
function pathsIn(prose: string): readonly string[] {
  return [...prose.matchAll(/`([^`\n]+)`/g)]
    .map(([, text = '']) => text)
    .filter((text) => /^[\w./-]+$/.test(text) && (DIRECTORIES.test(text) || SOURCE.test(text)));
}

function fileAt(path: string, page: string): string | undefined {
  return [...BASES, dirname(join(root, page))].map((base) => join(base, path)).find((file) => existsSync(file));
}

/** Pages about the code. Others also have names that are not in it, such as those of Kubernetes. */
const isAboutCode = (page: string): boolean =>
  /^(ARCHITECTURE|CONTRIBUTING)\.md$|^docs\/(internals|decisions)\//.test(page);

/** What stands in back-ticks and looks like a constant, a function or a field: `PING_MS`, `encodeRecord`. */
function identifiersIn(prose: string): readonly string[] {
  return [...prose.matchAll(/`([^`\n]+)`/g)]
    .map(([, text = '']) => text)
    .filter((text) => /^[A-Z][A-Z0-9]*(_[A-Z0-9]+)+$|^_?[a-z]+([A-Z][a-z0-9]*)+$/.test(text));
}

let identifiers: ReadonlySet<string> | undefined;

function isInSources(name: string): boolean {
  identifiers ??= new Set(
    globSync(['packages/*/src/**/*.ts', 'package.json'], { cwd: root }).flatMap(
      (file) => readFileSync(join(root, file), 'utf8').match(/\w+/g) ?? [],
    ),
  );
  return identifiers.has(name);
}

describe('the documentation', () => {
  it('has pages to look at', () => {
    expect(pages).toEqual(expect.arrayContaining(['ARCHITECTURE.md', 'README.md', 'docs/reference/errors.md']));
  });

  it.each(pages)('%s links to files and headings that are there', (page) => {
    const dead = relativeLinks(proseOf(page)).filter(({ target, anchor }) => {
      const file = target === '' ? join(root, page) : resolve(root, dirname(page), target);
      if (!existsSync(file)) return true;
      return anchor !== undefined && !anchorsOf(readFileSync(file, 'utf8')).includes(anchor);
    });
    expect(dead).toEqual([]);
  });

  it.each(pages)('%s names paths that are there', (page) => {
    expect(pathsIn(proseOf(page)).filter((path) => !fileAt(path, page))).toEqual([]);
  });

  it('lists every page of the manual in its index', () => {
    const index = 'docs/README.md';
    const listed = [index, ...relativeLinks(proseOf(index)).map(({ target }) => join('docs', target))];
    expect(pages.filter((page) => page.startsWith('docs/') && !listed.includes(page))).toEqual([]);
  });

  it('needs no page about the code for its users', () => {
    const userPages = pages.filter((page) => /^docs\/(tour|guide|operations|reference)/.test(page));
    const links = userPages.flatMap((page) => relativeLinks(proseOf(page)).map(({ target }) => `${page}: ${target}`));
    expect(links.filter((link) => /(internals|decisions)\//.test(link))).toEqual([]);
  });

  it('leads from the README to every page', () => {
    const reached = new Set(['README.md']);
    for (const page of reached) {
      for (const { target } of relativeLinks(proseOf(page))) {
        const found = join(dirname(page), target);
        if (pages.includes(found)) reached.add(found);
      }
    }
    expect(pages.filter((page) => !reached.has(page))).toEqual([]);
  });
});

describe('pages about the code', () => {
  const named = pages.filter(isAboutCode).map((page) => ({ page, names: identifiersIn(proseOf(page)) }));

  it('name constants and functions that are there', () => {
    expect(named.flatMap(({ names }) => names).length).toBeGreaterThan(5);
    expect(
      named.flatMap(({ page, names }) => names.filter((name) => !isInSources(name)).map((name) => `${page}: ${name}`)),
    ).toEqual([]);
  });
});

describe('these checks', () => {
  it('see what is dead', () => {
    expect(relativeLinks('[a](gone.md#there) [b](https://x.test/) [c](#here)')).toEqual([
      { target: 'gone.md', anchor: 'there' },
      { target: '', anchor: 'here' },
    ]);
    expect(pathsIn('`node/gone.ts` and `gone.ts`, not `a b`, `meridian_*` or `/health/`')).toEqual([
      'node/gone.ts',
      'gone.ts',
    ]);
    expect(fileAt('node/gone.ts', 'README.md')).toBeUndefined();
    expect(identifiersIn('`PING_MS`, `encodeRecord`, `_httpMessage`; not `PING`, `record`, `a b` or `UTF-8`')).toEqual([
      'PING_MS',
      'encodeRecord',
      '_httpMessage',
    ]);
    expect(isInSources('encodeRecord')).toBe(true);
    expect(isInSources('encodeGoneRecord')).toBe(false);
  });
});
