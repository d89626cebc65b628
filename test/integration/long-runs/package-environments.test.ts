// @module-tag release/package

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import {
  copyOfRepository,
  copyWithoutDevelopmentTools,
  installInto,
  packagesOf,
} from '../../support/installed-packages.ts';
import { describeFrameworks } from './frameworks.testing.ts';
import { demoFrom } from './installed-demo.testing.ts';
import { itRunsOnOldestNode } from './oldest-node.testing.ts';

let directory: string;
let repository: string;
let project: string;
beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'meridian-package-'));
  project = join(directory, 'server');
  repository = await copyOfRepository(join(directory, 'repository'));
  const { server } = await packagesOf(repository);
  await installInto(project, server);
});
afterAll(() => rm(directory, { recursive: true, force: true, maxRetries: 5 }));

it('the package runs the demo, from a git URL and with the Node of the checkout', async () => {
  const fromGit = join(directory, 'from-git');
  const repositoryUrl = `git+file://${await copyWithoutDevelopmentTools(repository, join(directory, 'git'))}`;
  await installInto(fromGit, '--allow-git=all', repositoryUrl);
  await demoFrom(fromGit, ['us-east'], {}, async ([endpoint = '']) => {
    expect(await (await fetch(`${endpoint}/health/ready`)).json()).toMatchObject({ status: 'ok' });
  });
});

itRunsOnOldestNode(() => join(project, 'node_modules/.bin/meridian'));
describeFrameworks(() => project);
