import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type Cluster, newCluster } from '../../support/cluster.ts';
import { Application } from './application.testing.ts';

/**
 * Runs the application of test/apps/frameworks with the package that is installed in the directory `installed`. These are the basic checks.
 * client-applications.test.ts has the others.
 */
export function describeFrameworks(installed: () => string): void {
  describe('an application with the package', () => {
    let cluster: Cluster;
    let application: Application;
    beforeAll(async () => {
      cluster = await newCluster({ home: ['home'] });
      await cluster.start('home');
      application = await Application.install(installed());
    }, 300_000);
    afterAll(() => cluster.remove());

    it('is tested in Jest', async () => {
      expect(await application.jest('cart.jest.js')).toMatchObject({ success: true, numPassedTests: 2 });
    });

    it('reads nothing stale in Next.js', async () => {
      await expectCounting(`${await application.startNext('.', { ENDPOINT: cluster.url('home') })}/visits`);
    }, 300_000);

    it('runs in workerd', async () => {
      await expectCounting(await application.startWorker('worker.mjs', cluster.url('home'), '2025-09-01'));
    });
  });
}

/** Visits a server that counts its visits, one at a time and then many at once. */
async function expectCounting(url: string): Promise<void> {
  const visit = async () => (await fetch(url)).text();
  for (const visits of ['1', '2', '3', '4']) expect(await visit()).toBe(visits);
  await Promise.all(Array.from({ length: 10 }, visit));
  expect(await visit()).toBe('15');
}
