import { createRequire } from 'node:module';

/**
 * The exports of `node:http` that the server uses. An `import` would read all its exports, and some of them
 * load Node's HTTP client, which takes a tenth of a Meridian node's startup time.
 */
export const { OutgoingMessage, Server, STATUS_CODES } = createRequire(import.meta.url)(
  'node:http',
) as typeof import('node:http');
