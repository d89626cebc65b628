import { createRequire } from 'node:module';
import { resolve } from 'node:path';
import type { ClusterDocument } from '../config/cluster-schema.ts';
import { readConfiguredText } from '../config/read-file.ts';
import { readSettings, type SettingSources } from '../config/read-settings.ts';
import { NODE_SETTINGS } from '../config/settings.ts';
import { tlsSettings } from '../config/tls-settings.ts';
import { parseYaml } from '../config/yaml-text.ts';

const RESPONSE_MS_MAX = 4_000;

/**
 * Requests `/health/PROBE` from the node that these settings describe. A container runs this every few
 * seconds, in a new process (deploy/health-check.mjs), so it loads as little code as it can.
 * @throws unless the node responds with status 200
 */
export async function checkHealth(probe: string, sources: Omit<SettingSources, 'flags'>): Promise<void> {
  const { cluster, node, ...settings } = readSettings(['cluster', 'node', ...NODE_SETTINGS], { ...sources, flags: {} });
  const configuredAddress = addressInFile(resolve(sources.workingDirectory, cluster), node);
  const listenAddress = settings.httpListen?.replace(/^0\.0\.0\.0:/, '127.0.0.1:').replace(/^\[::\]:/, '[::1]:');
  const scheme = (tlsSettings(settings)?.http ?? 'off') === 'off' ? 'http' : 'https';
  const url = `${scheme}://${listenAddress ?? configuredAddress}/health/${probe}`;
  const status = await fetchStatus(url, scheme);
  if (status !== 200)
    throw new Error(`The health check failed: ${url} responded with status ${status}. Check the node's log.`);
}

/** The node has already validated the file. Validating it again with `readClusterFile` would cost more than everything else. */
function addressInFile(path: string, name: string | undefined): string {
  const text = readConfiguredText(path, 'there is no such cluster file');
  const document = parseYaml(path, text) as Partial<ClusterDocument> | null;
  const nodes = document?.regions?.flatMap((region) => region.nodes) ?? [];
  const node = name === undefined && nodes.length === 1 ? nodes[0] : nodes.find((one) => one.name === name);
  if (!node) throw new Error(`${path} has no node '${name ?? ''}'. Set MERIDIAN_NODE to one of its nodes.`);
  return node.http;
}

function fetchStatus(url: string, scheme: 'http' | 'https'): Promise<number | undefined> {
  // An import of `node:http` would load `fetch` and WebSocket too.
  const { get } = createRequire(import.meta.url)(`node:${scheme}`) as typeof import('node:https');
  return new Promise((done, fail) => {
    // The certificate is for the names that clients use, not for the address in this container. Nothing secret is sent.
    const request = get(
      url,
      { rejectUnauthorized: false, signal: AbortSignal.timeout(RESPONSE_MS_MAX) },
      (response) => {
        response.resume();
        done(response.statusCode);
      },
    );
    request.on('error', fail);
  });
}
