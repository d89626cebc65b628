import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';

interface Notices {
  readonly noticesOf: (files: readonly string[]) => string;
  readonly writeNotices: (directory: string, modules: readonly string[]) => void;
}

// The build is plain JavaScript, so TypeScript has no types for it.
const { noticesOf, writeNotices } = (await import(import.meta.resolve('../../bin/notices.mjs'))) as Notices;

describe('the licence notices of the build', () => {
  const scratch = mkdtempSync(join(tmpdir(), 'meridian-notices-'));
  afterAll(() => rmSync(scratch, { recursive: true }));

  /** Makes a package, and returns the path of a module in it. */
  function installed(name: string, manifest: object, files: Readonly<Record<string, string>> = {}): string {
    const directory = join(scratch, 'node_modules', name);
    mkdirSync(directory, { recursive: true });
    writeFileSync(join(directory, 'package.json'), JSON.stringify({ name, version: '1.2.3', ...manifest }));
    for (const [file, text] of Object.entries(files)) writeFileSync(join(directory, file), text);
    return join(directory, 'lib/index.js');
  }

  it('give each package once, with its texts, whatever the order of the modules', () => {
    const outer = installed('@a/outer', { license: 'Apache-2.0' }, { LICENSE: 'Terms', 'NOTICE.md': 'Credits' });
    const inner = installed('@a/outer/node_modules/inner', { name: 'inner' }, { COPYING: 'Other terms' });
    const notices = noticesOf([outer, inner, outer, import.meta.filename]);
    expect(notices.match(/^.* 1\.2\.3 .*/gm)).toEqual(['@a/outer 1.2.3 (Apache-2.0)', 'inner 1.2.3 (see the text)']);
    expect(notices).toMatch(/Terms.*Credits.*Other terms/s);
    expect(noticesOf([inner, outer])).toBe(notices);
  });

  it('include the dependencies that a minified file contains', () => {
    installed('leaf', { license: 'ISC' });
    installed('branch', { license: 'ISC', dependencies: { leaf: '1' } });
    const module = installed('tree', { license: 'ISC', dependencies: { branch: '1' } });
    expect(noticesOf([module])).not.toContain('leaf');
    expect(noticesOf([module.replace(/js$/, 'min.js')])).toContain('leaf 1.2.3 (ISC)');
  });

  it('say that a package has no licence file, and repeat what it says elsewhere', () => {
    const files = { 'README.md': '# Usage\nCall it.\n## License\nMIT © Ann\n## Thanks\nTo Bo.' };
    const notices = noticesOf([installed('named', { license: 'MIT', author: { name: 'Ann' } }, files)]);
    expect(notices).toMatch(/has no licence file.*package.json: MIT.*package.json: Ann.*MIT © Ann\n$/s);
  });

  it.each([{}, { license: 'UNLICENSED' }, { license: 'SEE LICENSE IN lost.txt' }])(
    'reject a package of %j',
    (manifest) => {
      const module = installed('bare', manifest, { 'license.js': '', NOTICE: 'Credits' });
      expect(() => noticesOf([module])).toThrow('bare 1.2.3 cannot be bundled');
    },
  );

  it('reject a version of a prebuilt package whose contents nobody has looked at', () => {
    const module = installed('lua-redis-wasm', { license: 'MIT' });
    expect(() => noticesOf([module])).toThrow('bin/notices/lua-redis-wasm-1.2.3.txt is missing');
  });

  it("include the bundler's helpers, and what Swagger UI and Lua contain", () => {
    writeNotices(scratch, ['\0rolldown/runtime.js']);
    const notices = readFileSync(join(scratch, 'THIRD-PARTY-NOTICES.txt'), 'utf8');
    for (const text of ['\nrolldown ', 'SmartBear', 'DOMPurify', '1994-2012 Lua.org', 'Mark Pulford'])
      expect(notices).toContain(text);
  });
});
