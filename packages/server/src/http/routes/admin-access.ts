// The HTTP routes for access control: tokens, roles, and the caller's permissions.
// A route's `config.body` selects its body parser: `context` is the one for the optional body of a DELETE.

import { MeridianError } from '@meridian/core/base/errors';
import { NAME_PATTERN } from '@meridian/core/base/ids';
import { type Grant, NAMESPACE_PATTERN, VERBS } from '@meridian/core/cluster/access/grants';
import { TIME_MS_MAX } from '@meridian/core/record/causality/hybrid-clock';
import { Type } from 'typebox';
import type { RoleInfo, TokenInfo } from '../../node/service/access.ts';
import type { App, HttpContext } from '../http-context.ts';
import { checkKeyRangeBound } from '../request/call.ts';
import { formatIsoTime } from '../response/envelope.ts';
import { type JsonOf, jsonRoute } from '../response/typed-route.ts';
import { emptyResponse, jsonResponse, responses, WRITE_ERRORS } from './responses.ts';
import {
  model,
  NoQuery,
  nullable,
  OptionsHeaders,
  strictModel,
  strictObject,
  stringEnum,
  Time,
  Ttl,
} from './schemas.ts';

const ROLES_PER_TOKEN_MAX = 50;
const GRANTS_MAX = 100;

const Name = Type.String({ pattern: NAME_PATTERN, description: '1 to 63 of a-z, 0-9 and "-".' });
const Token = model('Token', {
  id: Type.String({ description: 'Identifies the token for revocation.' }),
  name: Type.String(),
  roles: Type.Array(Type.String()),
  expiresAt: nullable(Time),
});
const NewToken = model('CreatedToken', {
  ...Token.properties,
  token: Type.String({ description: 'Send it as `Authorization: Bearer TOKEN`. It cannot be retrieved later.' }),
});
const TokenBody = strictModel('TokenSettings', {
  name: Name,
  roles: Type.Array(Name, { maxItems: ROLES_PER_TOKEN_MAX }),
  ttl: Type.Optional(nullable(Ttl)),
});
const GrantJson = strictModel('Grant', {
  verbs: Type.Array(stringEnum(VERBS), { minItems: 1, maxItems: VERBS.length }),
  namespace: Type.String({
    pattern: NAMESPACE_PATTERN,
    description: 'A namespace name, or a name prefix followed by `*`. `*` alone also covers the cluster as a whole.',
  }),
  prefix: Type.Optional(
    Type.String({ description: 'Restricts the permission to keys with this prefix. Default: all keys.' }),
  ),
});
const Role = model('Role', { name: Type.String(), grants: Type.Array(GrantJson) });
const RoleParams = strictObject({ name: Name });
const RestoredAccess = strictModel('BackedUpAccess', {
  roles: Type.Array(
    strictModel('BackedUpRole', { name: Name, grants: Type.Array(GrantJson, { maxItems: GRANTS_MAX }) }),
  ),
  tokens: Type.Array(
    strictModel('BackedUpToken', {
      id: Type.String({ pattern: '^[\\w-]{1,63}$' }),
      name: Name,
      sha256: Type.String({ pattern: '^[0-9a-f]{64}$', description: "The hash of the token's text." }),
      roles: Type.Array(Name, { maxItems: ROLES_PER_TOKEN_MAX }),
      expiresAtMs: nullable(Type.Integer({ minimum: 0, maximum: TIME_MS_MAX })),
    }),
  ),
});
const ChangeErrors = ['ACCESS_CONFLICT', 'UPGRADE_NOT_READY', 'QUORUM_UNAVAILABLE', ...WRITE_ERRORS] as const;

const tags = ['Administration'];

export function accessRoutes(app: App, http: HttpContext): void {
  jsonRoute(app, http, {
    method: 'GET',
    url: '/admin/grants',
    schema: {
      tags,
      operationId: 'getGrants',
      summary: "Read the caller's permissions",
      querystring: NoQuery,
      response: responses({
        200: jsonResponse(
          "The combined permissions of the caller's roles.",
          model('GrantList', { grants: Type.Array(GrantJson) }),
        ),
      }),
    },
    respond: (service, options) => ({ body: { grants: service.access.grants(options) } }),
  });
  tokenRoutes(app, http);
  roleRoutes(app, http);
  restoreRoute(app, http);
}

function restoreRoute(app: App, http: HttpContext): void {
  jsonRoute(app, http, {
    method: 'POST',
    url: '/admin/restore-access',
    config: { body: 'access', isIdempotent: true },
    schema: {
      tags,
      operationId: 'restoreAccess',
      summary: 'Import roles and tokens from a backup',
      description: 'The import is atomic. An existing role keeps its permissions.',
      querystring: NoQuery,
      headers: OptionsHeaders,
      body: RestoredAccess,
      response: responses(
        {
          200: jsonResponse(
            'The number of roles and tokens added.',
            model('RestoredAccessCounts', { roles: Type.Integer(), tokens: Type.Integer() }),
          ),
        },
        ChangeErrors,
      ),
    },
    respond: async (service, options, request) => {
      const { roles, tokens } = request.body;
      const checkedRoles = roles.map(({ name, grants }) => ({
        name,
        grants: parseGrants(grants as readonly RequestedGrant[]),
      }));
      return { body: await service.access.restore({ roles: checkedRoles, tokens }, options) };
    },
  });
}

type RequestedGrant = Omit<Grant, 'prefix'> & { readonly prefix?: string };

/** Validates the key prefix of each grant. An omitted prefix becomes '', which covers all keys. @throws INVALID_BODY */
function parseGrants(requestedGrants: readonly RequestedGrant[]): readonly Grant[] {
  const grants = requestedGrants.map(({ verbs, namespace, prefix = '' }) => ({ verbs, namespace, prefix }));
  for (const { prefix } of grants) checkKeyRangeBound('prefix', prefix, 'INVALID_BODY');
  return grants;
}

function tokenRoutes(app: App, http: HttpContext): void {
  jsonRoute(app, http, {
    method: 'GET',
    url: '/admin/tokens',
    schema: {
      tags,
      operationId: 'listTokens',
      summary: 'List tokens',
      querystring: NoQuery,
      response: responses({
        200: jsonResponse('All tokens that have not expired.', model('TokenList', { tokens: Type.Array(Token) })),
      }),
    },
    respond: (service, options) => ({
      body: { tokens: service.access.tokens(options).map(renderToken) },
    }),
  });
  jsonRoute(app, http, {
    method: 'POST',
    url: '/admin/tokens',
    config: { body: 'json' },
    schema: {
      tags,
      operationId: 'createToken',
      summary: 'Create a token',
      querystring: NoQuery,
      headers: OptionsHeaders,
      body: TokenBody,
      response: responses({ 201: jsonResponse('Created.', NewToken) }, ChangeErrors),
    },
    respond: async (service, options, request) => {
      const { name, roles, ttl = null } = request.body;
      const { token, secret } = await service.access.createToken(name, roles, ttl, options);
      return { status: 201, body: { ...renderToken(token), token: secret } };
    },
  });
  jsonRoute(app, http, {
    method: 'DELETE',
    url: '/admin/tokens/:id',
    config: { body: 'context', isIdempotent: true },
    schema: {
      tags,
      operationId: 'revokeToken',
      summary: 'Revoke a token',
      description: 'The token stops working in all reachable regions, and in the others once they reconnect.',
      params: strictObject({ id: Type.String() }),
      querystring: NoQuery,
      headers: OptionsHeaders,
      response: responses({ 204: emptyResponse('Revoked.', false) }, ['TOKEN_NOT_FOUND', ...ChangeErrors]),
    },
    respond: async (service, options, request) => {
      await service.access.revokeToken(request.params.id, options);
      return { status: 204 };
    },
  });
}

function roleRoutes(app: App, http: HttpContext): void {
  jsonRoute(app, http, {
    method: 'GET',
    url: '/admin/roles',
    schema: {
      tags,
      operationId: 'listRoles',
      summary: 'List roles',
      querystring: NoQuery,
      response: responses({ 200: jsonResponse('All roles.', model('RoleList', { roles: Type.Array(Role) })) }),
    },
    respond: (service, options) => ({
      body: { roles: service.access.roles(options).map(renderRole) },
    }),
  });
  jsonRoute(app, http, {
    method: 'GET',
    url: '/admin/roles/:name',
    schema: {
      tags,
      operationId: 'getRole',
      summary: 'Read a role',
      params: RoleParams,
      querystring: NoQuery,
      response: responses({ 200: jsonResponse('The role.', Role) }, ['ROLE_NOT_FOUND']),
    },
    respond: (service, options, request) => {
      const { name } = request.params;
      const role = service.access.roles(options).find((one) => one.name === name);
      if (!role) throw new MeridianError('ROLE_NOT_FOUND', 'There is no role with this name.');
      return { body: renderRole(role) };
    },
  });
  jsonRoute(app, http, {
    method: 'PUT',
    url: '/admin/roles/:name',
    config: { body: 'json', isIdempotent: true },
    schema: {
      tags,
      operationId: 'putRole',
      summary: 'Create or replace a role',
      description: 'The new permissions apply immediately to tokens with this role.',
      params: RoleParams,
      querystring: NoQuery,
      headers: OptionsHeaders,
      body: strictModel('RoleSettings', { grants: Type.Array(GrantJson, { maxItems: GRANTS_MAX }) }),
      response: responses({ 200: jsonResponse('Replaced.', Role), 201: jsonResponse('Created.', Role) }, ChangeErrors),
    },
    respond: async (service, options, request) => {
      const { name } = request.params;
      const grants = parseGrants(request.body.grants);
      const { isNew } = await service.access.putRole(name, grants, options);
      return { status: isNew ? 201 : 200, body: renderRole({ name, grants }) };
    },
  });
  jsonRoute(app, http, {
    method: 'DELETE',
    url: '/admin/roles/:name',
    config: { body: 'context', isIdempotent: true },
    schema: {
      tags,
      operationId: 'deleteRole',
      summary: 'Delete a role that no token uses',
      params: RoleParams,
      querystring: NoQuery,
      headers: OptionsHeaders,
      response: responses({ 204: emptyResponse('Deleted.', false) }, ['ROLE_NOT_FOUND', ...ChangeErrors]),
    },
    respond: async (service, options, request) => {
      await service.access.deleteRole(request.params.name, options);
      return { status: 204 };
    },
  });
}

function renderToken({ id, name, roles, expiresAtMs }: TokenInfo): JsonOf<typeof Token> {
  return { id, name, roles, expiresAt: expiresAtMs === null ? null : formatIsoTime(expiresAtMs) };
}

function renderRole({ name, grants }: RoleInfo): JsonOf<typeof Role> {
  return {
    name,
    grants: grants.map(({ verbs, namespace, prefix }) => ({ verbs, namespace, ...(prefix === '' ? {} : { prefix }) })),
  };
}
