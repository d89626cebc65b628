// Runs in namespaces of its own, with the system's resolver and a name server that never responds.

import { execFileSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { newCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';

execFileSync('ip', ['link', 'set', 'lo', 'up']);
const nameServer = createSocket('udp4').bind(53, '127.0.0.1');
const cluster = await newCluster(
  Object.fromEntries(['a', 'b', 'c', 'd', 'y', 'z'].map((region) => [region, [`${region}-1`]])),
);
const [hosts, resolvConf] = [join(cluster.directory, 'hosts'), join(cluster.directory, 'resolv.conf')];

async function replicate(key: string): Promise<void> {
  await cluster.client('y-1').put(key, 1);
  await eventually(async () => Boolean(await cluster.client('z-1').get(key)), { what: `the ${key} write` });
  console.log(`${key} arrived`);
}

try {
  writeFileSync(hosts, '127.0.0.1 localhost y-1.test z-1.test\n');
  // Each lookup hangs for longer than the test waits.
  writeFileSync(resolvConf, `${'nameserver 127.0.0.1\n'.repeat(3)}options timeout:30 attempts:5\n`);
  execFileSync('mount', ['--bind', hosts, '/etc/hosts']);
  execFileSync('mount', ['--bind', resolvConf, '/etc/resolv.conf']);
  let file = readFileSync(cluster.file, 'utf8');
  for (const node of cluster.nodes) {
    const { peer } = cluster.place(node);
    file = file.replace(peer, peer.replace('127.0.0.1', `${node}.test`));
  }
  writeFileSync(cluster.file, file);
  const start = (node: string) => cluster.start(node, { args: ['--peer-listen', cluster.place(node).peer] });

  await start('y-1');
  await start('z-1');
  // Two of six empty stores are no majority.
  for (const node of ['y-1', 'z-1']) await cluster.client(node).startAlone();
  await replicate('first');

  // Only y-1 can now know an address of the other.
  writeFileSync(hosts, '127.0.0.1 localhost\n');
  await cluster.process('z-1').kill();
  await start('z-1');
  await replicate('second');
} finally {
  await cluster.remove();
  nameServer.close();
}
