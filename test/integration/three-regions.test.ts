import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, it, onTestFinished } from 'vitest';
import { startDemo } from '../support/demo.ts';
import { runMeridian } from '../support/meridian-process.ts';

// One way through the whole product on real processes, for `make test`. CI has the details.
it('three regions serve both front ends, outlive a killed node, and get a deleted key back from a backup', async () => {
  const demo = await startDemo({ wan: { rttMs: 4 } });
  onTestFinished(() => demo.remove());
  await demo.waitUntilConnected();
  const meridian = async (...args: readonly string[]) => {
    const options = { folder: demo.dataDir };
    const { code, stdout, stderr } = await runMeridian([...args, '--endpoint', demo.urls['eu-central']], options);
    expect(code, stderr.join('\n')).toBe(0);
    return stdout.join('\n');
  };
  const [us, ap] = [demo.client('us-east'), demo.client('ap-northeast')];

  await us.putNamespace('stock', { mode: 'strong' });
  await us.put('price', 12);
  const redis = demo.redis('ap-northeast');
  await expect.poll(() => redis.send('GET price')).toBe('12');

  // Nobody else has this write when its node is killed.
  await demo.isolate('ap-northeast');
  expect(await redis.send('SET cart tea')).toBe('+OK');
  await demo.kill('ap-northeast');
  await demo.client('us-east', { namespace: 'stock' }).put('tea', 7);

  await expect.poll(() => demo.heal()).toBeUndefined();
  await demo.waitUntilConnected();
  await expect.poll(() => us.get('cart')).toBeDefined();
  expect(await meridian('get', 'cart', '--consistency', 'quorum')).toContain('tea');
  expect(await demo.client('ap-northeast', { namespace: 'stock' }).get('tea')).toMatchObject({ value: 7 });

  const backup = pathToFileURL(join(demo.dataDir, 'backup')).href;
  await meridian('backup', 'create', backup);
  await us.delete('price');
  await expect.poll(() => ap.get('price')).toBeUndefined();
  await meridian('backup', 'restore', backup, '--namespace', 'default', '--yes');
  await expect.poll(() => ap.get('price')).toMatchObject({ value: 12 });
});
