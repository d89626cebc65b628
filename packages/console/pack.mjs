import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { rolldown } from 'rolldown';

const source = join(import.meta.dirname, 'src');

/** Packs the console into `console/index.html` below `folder`, with its script and its style in it. Returns the ids of its modules. */
export async function writeConsolePage(folder) {
  const bundle = await rolldown({
    input: join(source, 'main.tsx'),
    platform: 'browser',
    tsconfig: false,
    transform: { target: 'es2022', jsx: { runtime: 'automatic', importSource: 'preact' } },
  });
  const { output } = await bundle.generate({ format: 'esm', minify: true });
  await bundle.close();
  const style = readFileSync(join(source, 'page.css'), 'utf8').replaceAll(/\s*\n\s*/g, '');
  // This text would end the element.
  const script = output[0].code.trim().replaceAll('</script', '<\\/script');
  const page = readFileSync(join(source, 'page.html'), 'utf8')
    .replace('<style></style>', () => `<style>${style}</style>`)
    .replace('<script type="module"></script>', () => `<script type="module">${script}</script>`);
  mkdirSync(join(folder, 'console'), { recursive: true });
  writeFileSync(join(folder, 'console/index.html'), page);
  return output[0].moduleIds;
}
