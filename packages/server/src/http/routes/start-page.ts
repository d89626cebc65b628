import type { App, HttpContext } from '../http-context.ts';
import { commonHeaders, JSON_TYPE, send } from '../response/send.ts';
import { rawRoute } from '../response/typed-route.ts';
import { CONSOLE_PATH } from './console.ts';

const DOCS_PATH = '/docs/';

/**
 * Redirects browsers from `/` to the console, which links to the API documentation. Other clients get the
 * paths of both. The route needs no token, so it reveals nothing about the node.
 */
export function startPageRoute(app: App, http: HttpContext): void {
  const consolePath = http.hasConsole ? CONSOLE_PATH : undefined;
  const paths = JSON.stringify({ console: consolePath, docs: DOCS_PATH, openapi: '/openapi.json' });
  const redirect = `Location: ${consolePath ?? DOCS_PATH}\r\nVary: Accept\r\n`;
  rawRoute(app, http, {
    method: 'GET',
    url: '/',
    schema: { hide: true },
    respond: (_, { id, headers }, reply) => {
      if (headers.accept?.includes('text/html')) send(http, reply.raw, 302, `${redirect}X-Request-Id: ${id}\r\n`, '');
      else send(http, reply.raw, 200, `${commonHeaders(id, JSON_TYPE)}Vary: Accept\r\n`, paths);
    },
  });
}
