// The Swagger UI page at `/docs`.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import fastifySwaggerUi from '@fastify/swagger-ui';
import type { App } from '../http-context.ts';

/**
 * Allows only the page's own scripts and styles, so the page works without internet access.
 * `upgrade-insecure-requests` is omitted because it would break the page over plain HTTP.
 */
const DOCS_POLICY =
  "default-src 'self'; base-uri 'self'; object-src 'none'; frame-ancestors 'none'; img-src 'self' data:; script-src 'self'; style-src 'self' 'unsafe-inline'";

/** The page's files in a bundle (bin/bundle-server.mjs). */
const BUNDLED_PAGE = join(import.meta.dirname, 'swagger-ui');

/**
 * The top bar is hidden because it only opens other servers' API descriptions. Collapsed sections are hidden rather
 * than removed, because Swagger UI reads defaults and the `Accept` header from them. A header with a value stays
 * visible, because it is sent.
 */
const DOCS_STYLE = `
.swagger-ui .topbar { display: none }
.swagger-ui .toggle { display: block; width: fit-content; margin: 0; padding: 8px 20px; font-size: 14px; cursor: pointer }
.swagger-ui .toggle input { margin: 0 8px 0 0 }
.fold-parameters:not(:has([data-param-in=header])) > .toggle,
.fold-parameters:not(:has(> .toggle :checked)) [data-param-in=header]:not(:focus-within, :has(.required, input:not([value=""]), option:checked:not([value=""]))),
.fold-responses:not(:has(> .toggle :checked)) :is(.responses-inner > table, .responses-inner > div > h4),
.fold-responses:not(:has(> .toggle :checked, .live-responses-table)) .responses-wrapper { display: none }
.swagger-ui .opblock textarea { min-height: 170px }
.swagger-ui .opblock .table-container, .swagger-ui .opblock .responses-inner, .swagger-ui .opblock .btn-group { padding: 8px 20px }
.swagger-ui .parameters-col_description p { margin: 0 0 6px }
`;

const START_HERE_GROUP = {
  name: 'Start here',
  description: 'The main endpoints. The groups below list all endpoints.',
};
/** The endpoints in the README's table. */
const START_HERE_OPERATIONS: ReadonlySet<string | undefined> = new Set([
  ...['getHealth', 'createValue', 'getValue', 'putValue', 'deleteValue'],
  ...['replicate', 'syncRegions', 'getMetrics', 'rebalance', 'getRegions'],
]);

interface TaggedDocument {
  readonly paths?: Readonly<Record<string, Readonly<Record<string, { operationId?: string; tags?: string[] }>>>>;
}

/**
 * Adds the "Start here" group to the page's own copy of the document. `/openapi.json` keeps its tags,
 * because generated clients name their classes after them.
 */
function withStartHereGroup(document: TaggedDocument): object {
  for (const operation of Object.values(document.paths ?? {}).flatMap((path) => Object.values(path)))
    if (START_HERE_OPERATIONS.has(operation.operationId))
      operation.tags = [...(operation.tags ?? []), START_HERE_GROUP.name];
  return { ...document, tags: [START_HERE_GROUP] };
}

interface SwaggerSystem {
  readonly React: { createElement(type: unknown, props: object, ...children: unknown[]): unknown };
}

/**
 * A Swagger UI plugin that adds the checkboxes for `DOCS_STYLE`. The browser receives this function's
 * source text, so it must not reference anything outside itself.
 */
function foldingPlugin({ React }: SwaggerSystem): object {
  const fold = (className: string, label: string) => (original: unknown) => (props: object) =>
    React.createElement(
      'div',
      { className },
      React.createElement('label', { className: 'toggle' }, React.createElement('input', { type: 'checkbox' }), label),
      React.createElement(original, props),
    );
  return {
    wrapComponents: {
      parameters: fold('fold-parameters', 'Show optional headers'),
      responses: fold('fold-responses', 'Show all possible responses'),
    },
  };
}

/** Serves `/docs`, which shows the complete OpenAPI document with optional headers and possible responses collapsed. */
export async function installDocsPage(app: App): Promise<void> {
  await app.register(fastifySwaggerUi, {
    // The logo is part of the hidden bar.
    logo: { type: 'image/svg+xml', content: '' },
    ...(existsSync(BUNDLED_PAGE) ? { baseDir: BUNDLED_PAGE } : {}),
    theme: { title: 'Meridian API', css: [{ filename: 'meridian.css', content: DOCS_STYLE }] },
    routePrefix: '/docs',
    transformSpecification: withStartHereGroup,
    transformSpecificationClone: true,
    staticCSP: DOCS_POLICY,
    uiConfig: { deepLinking: true, validatorUrl: null, defaultModelsExpandDepth: 0, plugins: [foldingPlugin] },
  });
}
