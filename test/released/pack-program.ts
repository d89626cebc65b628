import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { rolldown } from 'rolldown';

/**
 * What the archive contains. Other packages would make it several times as large, so the program uses those of the checkout
 * that runs it.
 */
const INCLUDED = /^(?:[./#]|@meridian\/)/;
const SERVER = fileURLToPath(new URL('../../packages/server/', import.meta.url));
const ENTRIES = {
  main: 'src/main.ts',
  'compression-thread': 'src/adapters/compression/compression-thread.ts',
  'lua-thread': 'src/adapters/lua/lua-thread.ts',
  client: '../client/src/index.ts',
};

/** Packs the program of this checkout, ready to run: `dist/main.js`, the files that its threads run, `dist/client.js`, and its version in `package.json`. */
export async function packProgram(archive: URL): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'meridian-program-'));
  try {
    const input = Object.fromEntries(Object.entries(ENTRIES).map(([name, file]) => [name, join(SERVER, file)]));
    const bundle = await rolldown({ input, platform: 'node', external: (id) => !INCLUDED.test(id) });
    await bundle.write({ dir: join(directory, 'dist'), format: 'esm', minify: true });
    await bundle.close();
    copyFileSync(join(SERVER, 'package.json'), join(directory, 'package.json'));
    const files = ['--sort=name', '--owner=0', '--group=0', '--mtime=@0', '-C', directory, '.'];
    execFileSync('tar', ['-I', 'gzip -9', '-cf', fileURLToPath(archive), ...files]);
  } finally {
    rmSync(directory, { recursive: true });
  }
}
