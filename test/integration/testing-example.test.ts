// @module-tag ci

// Runs the tests of the example for `meridian/testing`. It imports the sources here, so that no build is needed.
import { readFileSync } from 'node:fs';

const example = readFileSync(new URL('../../examples/testing/cluster.test.mjs', import.meta.url), 'utf8')
  .replace("from 'meridian/testing'", `from '${import.meta.resolve('@meridian/server/testing/index')}'`)
  .replace("from 'vitest'", `from '${import.meta.resolve('vitest')}'`);

await import(`data:text/javascript,${encodeURIComponent(example)}`);
