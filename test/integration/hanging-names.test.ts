// @module-tag ci

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { inNamespaces } from '../support/namespaces.ts';
import { requireSystemPackage } from '../support/system-packages.ts';

it('two nodes find each other while the names of four dead peers hang, and again when their own names do', async () => {
  requireSystemPackage('ip');
  const [unshare, ...flags] = inNamespaces('net', 'mount');
  const program = join(import.meta.dirname, 'hanging-names.testing.ts');
  const { stdout } = await promisify(execFile)(unshare as string, [...flags, process.execPath, program]);
  expect(stdout).toBe('first arrived\nsecond arrived\n');
});
