// `node health-check.mjs [live|ready]` asks the node of this container for its health. The exit code is 0 if it is live
// or ready, else 1 with one line on stderr. MERIDIAN_CLUSTER and MERIDIAN_NODE name the node, as they do for the node
// itself. If it uses TLS or http-listen, the variables or meridian.yaml must say so, not the flags of its command.
import http from 'node:http';
import https from 'node:https';
import { findNode, readClusterFile } from '../packages/server/src/config/cluster-file.ts';
import { readSettings } from '../packages/server/src/config/read-settings.ts';
import { NODE_SETTINGS } from '../packages/server/src/config/settings.ts';
import { tlsSettings } from '../packages/server/src/config/tls-settings.ts';

const ANSWER_MS_MAX = 4_000;

async function check(probe) {
  const { env } = process;
  const { MERIDIAN_CLUSTER: file = 'cluster.yaml', MERIDIAN_NODE: name = '' } = env;
  const place = findNode(readClusterFile(file), name);
  if (!place) throw new Error(`${file} has no node '${name}'. Set MERIDIAN_NODE to one of its nodes.`);
  const settings = readSettings(NODE_SETTINGS, { flags: {}, env, folder: process.cwd() });
  const tls = tlsSettings(settings);
  const address = settings.httpListen?.replace(/^0\.0\.0\.0:/, '127.0.0.1:').replace(/^\[::\]:/, '[::1]:');
  const usesTls = tls !== undefined && tls.http !== 'off';
  const url = `${usesTls ? 'https' : 'http'}://${address ?? place.node.http}/health/${probe}`;
  const status = await statusOf(url, usesTls ? https : http);
  if (status !== 200) throw new Error(`${url} answered with status ${status}.`);
}

function statusOf(url, { get }) {
  return new Promise((resolve, reject) => {
    // The certificate is for the names that clients use, not for the address in this container. Nothing secret is sent.
    const request = get(url, { rejectUnauthorized: false, signal: AbortSignal.timeout(ANSWER_MS_MAX) }, (answer) => {
      answer.resume();
      resolve(answer.statusCode);
    });
    request.on('error', reject);
  });
}

const [probe = 'live'] = process.argv.slice(2);
try {
  await check(probe);
} catch (error) {
  const { message, cause } = error;
  console.error(`health-check: ${cause?.message ?? message}`);
  process.exitCode = 1;
}
