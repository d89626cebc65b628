import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { headerMatchesEtag } from '@meridian/core/base/entity-tags';
import { MeridianError } from '@meridian/core/base/errors';
import { orUndefined } from '@meridian/core/base/or-undefined';
import { parseAcceptedCodings } from '../codings.ts';
import type { App, HttpContext } from '../http-context.ts';
import { binaryText } from '../json/writer.ts';
import { headerLine, send } from '../response/send.ts';
import { rawRoute } from '../response/typed-route.ts';
import { NoQuery } from './schemas.ts';

export const CONSOLE_PATH = '/console/';

/** Where bin/bundle-server.mjs puts the page: next to the bundled program, or two directories above the sources. */
const PAGE_LOCATIONS = ['console/index.html', '../../../dist/console/index.html'];

/** An origin that needs no escaping in HTML or in a content security policy. This also excludes `*`. */
const SAFE_ORIGIN = /^https?:\/\/[\w.:-]+$/;

interface Page {
  /** The headers common to the compressed and the uncompressed page. */
  readonly headers: string;
  readonly etag: string;
  /** The page without and with compression, each as a string with one character per byte. */
  readonly plain: string;
  readonly gzipped: string;
}

/**
 * Serves the web console (`packages/console`) as a single file with inline script and style, so that a
 * page never mixes files of two versions.
 */
export function consoleRoute(app: App, http: HttpContext): void {
  if (!http.hasConsole) return;
  let page: Page | undefined;
  rawRoute(app, http, {
    method: 'GET',
    url: CONSOLE_PATH,
    schema: { hide: true, querystring: NoQuery },
    respond: (_, request, reply) => {
      page ??= readPage(http.corsOrigins.filter((origin) => SAFE_ORIGIN.test(origin)));
      // Over plain HTTP, browsers accept no better compression than gzip.
      const isGzipped = parseAcceptedCodings(request.headers['accept-encoding'] ?? '').codings.includes('gzip');
      const headers = `${page.headers}ETag: "${page.etag}${isGzipped ? '-gzip' : ''}"\r\nX-Request-Id: ${request.id}\r\n`;
      if (headerMatchesEtag(request.headers['if-none-match'] ?? '', page.etag)) {
        send(http, reply.raw, 304, headers);
        return;
      }
      const coding = isGzipped ? 'Content-Encoding: gzip\r\n' : '';
      const type = 'Content-Type: text/html; charset=utf-8\r\n';
      const body = isGzipped ? page.gzipped : page.plain;
      http.responseBudget.admit(reply.raw, body.length);
      send(http, reply.raw, 200, headers + type + coding, body);
    },
  });
}

/**
 * Loads the built page. The page may also connect to other nodes, if the operator has listed them among the trusted
 * `origins`.
 */
function readPage(origins: readonly string[]): Page {
  const builtHtml = PAGE_LOCATIONS.map((file) => tryReadFile(join(import.meta.dirname, file))).find(
    (text) => text !== undefined,
  );
  if (builtHtml === undefined)
    throw new MeridianError('NO_SUCH_PATH', 'The console is not built. Run "npm run build" in the Meridian checkout.');
  const html = builtHtml.replace('data-origins=""', `data-origins="${origins.join(' ')}"`);
  const etag = sha256Base64(html).slice(0, 22);
  return {
    headers: [
      headerLine('Content-Security-Policy', buildSecurityPolicy(html, origins)),
      // The browser revalidates the page on every load, because an upgrade changes it.
      headerLine('Cache-Control', 'no-cache'),
      'Vary: Accept-Encoding\r\nX-Content-Type-Options: nosniff\r\nReferrer-Policy: no-referrer\r\n',
    ].join(''),
    etag,
    plain: binaryText(html),
    gzipped: gzipSync(html, { level: 9 }).toString('latin1'),
  };
}

/**
 * The content security policy. It allows the page's own script and style, and requests to this node and to `origins`.
 */
function buildSecurityPolicy(html: string, origins: readonly string[]): string {
  const hashSourceOf = (element: string): string => {
    const [, text = ''] = new RegExp(`<${element}[^>]*>(.*?)</${element}>`, 's').exec(html) ?? [];
    return `'sha256-${sha256Base64(text)}'`;
  };
  return [
    "default-src 'none'",
    `script-src ${hashSourceOf('script')}`,
    `style-src ${hashSourceOf('style')}`,
    ["connect-src 'self'", ...origins].join(' '),
    'img-src data:',
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
  ].join('; ');
}

function sha256Base64(text: string): string {
  return createHash('sha256').update(text).digest('base64');
}

function tryReadFile(file: string): string | undefined {
  return orUndefined(() => readFileSync(file, 'utf8'));
}
