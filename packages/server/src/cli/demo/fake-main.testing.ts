import { once } from 'node:events';
import { createServer } from 'node:http';
import { openBackup } from '@meridian/server/serve/open-backup-target';
import { lockFile } from '../../adapters/system/file-lock.ts';
import { findNode } from '../../config/cluster-file.ts';
import { layoutFromClusterFile } from '../../config/cluster-layout.ts';
import { run } from '../program.ts';

/**
 * The command line without nodes, to test how `demo` and `serve` handle processes. In place of a node, a server responds to every
 * request by saying that it is healthy, or with the layout of its cluster file.
 */
const log = (level: number) => (figures: object, message: string) =>
  void process.stdout.write(`${JSON.stringify({ level, ...figures, msg: message })}\n`);

process.exitCode = await run(process.argv.slice(2), {
  serve: async ({ clusterFile, nodeName, settings }) => {
    log(30)({ allowedHosts: settings.allowedHosts }, 'starting');
    const place = findNode(clusterFile, nodeName);
    const health = { status: 'ok', node: nodeName, region: place?.region.name ?? '' };
    const headers = { 'content-type': 'application/json', 'meridian-region': health.region };
    const layout = { ...layoutFromClusterFile(clusterFile), phase: 'stable', retired: [], differingNodes: [] };
    const server = createServer(({ url }, response) =>
      response.writeHead(200, headers).end(JSON.stringify(url === '/admin/layout' ? layout : health)),
    );
    await once(server.listen(Number(place?.node.http.split(':')[1]), '127.0.0.1'), 'listening');
    return {
      log: { info: log(30), warn: log(40), error: log(50) },
      drain: async () => undefined,
      stop: async () => {
        server.closeAllConnections();
        await once(server.close(), 'close');
      },
    };
  },
  stdout: process.stdout,
  stderr: process.stderr,
  stdin: process.stdin,
  env: process.env,
  workingDirectory: process.cwd(),
  version: '1.2.3',
  selfCommand: [process.execPath, import.meta.filename],
  signals: process,
  openBackup,
  lockFile,
});
