// `node health-check.mjs [live|ready]` asks the node of this container for its health. The exit code is 0 if it is live
// or ready, else 1 with one line on stderr. MERIDIAN_CLUSTER and MERIDIAN_NODE name the node, as they do for the node
// itself. If it uses TLS or http-listen, the variables or meridian.yaml must say so, not the flags of its command.
import { checkHealth } from '../packages/server/dist/health-check.js';

const [probe = 'live'] = process.argv.slice(2);
try {
  await checkHealth(probe, { env: process.env, workingDirectory: process.cwd() });
} catch (error) {
  const { message, cause } = error;
  console.error(`health-check: ${cause?.message ?? message}`);
  process.exitCode = 1;
}
