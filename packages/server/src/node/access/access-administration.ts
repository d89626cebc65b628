import { invalidBody, MeridianError } from '@meridian/core/base/errors';
import type { AccessRules } from '@meridian/core/cluster/access/access-rules';
import { ALL_GRANTS, BUILT_IN_ROLES, type Grant } from '@meridian/core/cluster/access/grants';
import {
  ACCESS_DEFINITION_NAME,
  type AccessDefinition,
  NO_ACCESS_DEFINITION,
  type StoredToken,
} from '@meridian/core/cluster/definitions/access-definition';
import type { Sha256 } from '../../ports/digest.ts';
import type { Random } from '../../ports/random.ts';
import { type DefinitionRegisters, isOutcomeUnknown } from '../namespaces/definition-registers.ts';
import { REVOKED_TOKENS_MAX, ROLES_MAX, TOKENS_MAX } from '../runtime/limits.ts';
import type { AccessService, RoleInfo, TokenInfo } from '../service/access.ts';
import type { RequestOptions } from '../service/request.ts';
import type { NodeContext } from '../store/context.ts';

type Dependencies = Pick<NodeContext, 'catalog' | 'clusterClock'>;

const ID_LENGTH = 10;
/** The number of random 32-bit words in a token's secret. 256 bits cannot be guessed. */
const SECRET_WORDS = 8;

/** Creates, lists and removes tokens and roles while the cluster runs. */
export class AccessAdministration implements AccessService {
  readonly #context: Dependencies;
  /** The consensus register that holds the stored tokens and roles. `catalog.access` is this node's copy of them. */
  readonly #definitions: DefinitionRegisters<AccessDefinition>;
  /** The access rules of the cluster file. `undefined` if the cluster is open to every client. */
  readonly #rules: AccessRules | undefined;
  readonly #random: Random;
  readonly #sha256: Sha256;

  constructor(
    context: Dependencies,
    definitions: DefinitionRegisters<AccessDefinition>,
    { accessRules, random, sha256 }: { accessRules?: AccessRules | undefined; random: Random; sha256: Sha256 },
  ) {
    this.#context = context;
    this.#definitions = definitions;
    this.#rules = accessRules;
    this.#random = random;
    this.#sha256 = sha256;
  }

  /**
   * Reads the tokens and roles from a majority of the voters, and updates this node's copy of them.
   * @throws QUORUM_UNAVAILABLE
   */
  async refresh(timeoutMs: number): Promise<void> {
    await this.#definitions.refresh(ACCESS_DEFINITION_NAME, { requestId: 'tokens', level: 'strong', timeoutMs });
  }

  /**
   * Returns the caller's permissions in an open cluster, which are all permissions. In a cluster with
   * access control, `ClientGuard` handles this call instead.
   */
  grants(): readonly Grant[] {
    return ALL_GRANTS;
  }

  tokens(): readonly TokenInfo[] {
    const fromFile = (this.#rules?.tokens ?? []).map(({ name, roles }) => ({
      id: name,
      name,
      roles,
      expiresAtMs: null,
    }));
    return [...fromFile, ...this.#unexpiredTokens(this.#context.catalog.access).map(toTokenInfo)];
  }

  #unexpiredTokens({ tokens }: AccessDefinition): readonly StoredToken[] {
    const nowMs = this.#context.clusterClock.wallMs();
    return tokens.filter(({ expiresAtMs }) => expiresAtMs === null || expiresAtMs > nowMs);
  }

  roles(): readonly RoleInfo[] {
    const fromFile = [...BUILT_IN_ROLES, ...(this.#rules?.roles ?? [])].map(([name, grants]) => ({ name, grants }));
    return [...fromFile, ...this.#context.catalog.access.roles];
  }

  async createToken(
    name: string,
    roles: readonly string[],
    ttlSeconds: number | null,
    options: RequestOptions,
  ): Promise<{ readonly token: TokenInfo; readonly secret: string }> {
    const secret = this.#newSecret();
    const token: StoredToken = {
      id: this.#random.id(ID_LENGTH),
      name,
      sha256: this.#sha256(secret),
      roles,
      expiresAtMs: ttlSeconds === null ? null : this.#context.clusterClock.wallMs() + ttlSeconds * 1_000,
    };
    await this.#change(options, (current) => {
      return this.#validate({ ...current, tokens: [...current.tokens, token] }, [token]);
    }).catch((error: unknown) => {
      throw isOutcomeUnknown(error) ? tokenOutcomeUnknown(token, error) : error;
    });
    return { token: toTokenInfo(token), secret };
  }

  /** Checks the limits, and that the roles of the `addedTokens` exist. @throws INVALID_BODY, ACCESS_CONFLICT */
  #validate(access: AccessDefinition, addedTokens: readonly StoredToken[]): AccessDefinition {
    const unknownRole = addedTokens.flatMap(({ roles }) => roles).find((role) => !this.#hasRole(access, role));
    if (unknownRole !== undefined)
      throw invalidBody(`There is no role "${unknownRole}". Create it first.`, { role: unknownRole });
    if (access.tokens.length > TOKENS_MAX)
      throw conflict(`There are ${TOKENS_MAX} tokens, which is the limit. Revoke some that are not used.`);
    if (access.roles.length > ROLES_MAX)
      throw conflict(`There are ${ROLES_MAX} roles, which is the limit. Delete some that are not used.`);
    return access;
  }

  #hasRole({ roles }: AccessDefinition, name: string): boolean {
    return BUILT_IN_ROLES.has(name) || this.#rules?.roles.has(name) || roles.some((role) => role.name === name);
  }

  /** Adds a backup's roles and unexpired tokens, except those that exist or were revoked. Returns how many it added. */
  async restore(access: AccessDefinition, options: RequestOptions): ReturnType<AccessService['restore']> {
    let counts = { roles: 0, tokens: 0 };
    await this.#change(options, (current) => {
      const roles = [...new Map(access.roles.map((role) => [role.name, role])).values()].filter(
        ({ name }) => !this.#hasRole(current, name),
      );
      const revoked = new Set(current.revoked);
      const tokens = [...new Map(this.#unexpiredTokens(access).map((token) => [token.id, token])).values()].filter(
        ({ id, sha256 }) =>
          !revoked.has(id) && !current.tokens.some((token) => token.id === id || token.sha256 === sha256),
      );
      counts = { roles: roles.length, tokens: tokens.length };
      return this.#validate(
        { ...current, roles: [...current.roles, ...roles], tokens: [...current.tokens, ...tokens] },
        tokens,
      );
    });
    return counts;
  }

  #newSecret(): string {
    const words = Uint32Array.from({ length: SECRET_WORDS }, () => this.#random.uint32());
    return `mrd_${new Uint8Array(words.buffer).toBase64({ alphabet: 'base64url', omitPadding: true })}`;
  }

  async revokeToken(id: string, options: RequestOptions): Promise<void> {
    const hash = this.#sha256(id);
    const fileToken = this.#rules?.tokens.find(({ name, sha256 }) => name === id || sha256 === hash);
    if (fileToken)
      throw conflict(
        `The token "${fileToken.name}" is in the cluster file. Remove it there, and restart the nodes one at a time.`,
      );
    await this.#change(options, (current) => {
      const tokens = current.tokens.filter((token) => token.id !== id);
      if (tokens.length === current.tokens.length) throw tokenNotFound(id, hash, this.#unexpiredTokens(current));
      return { ...current, tokens, revoked: [...(current.revoked ?? []), id].slice(-REVOKED_TOKENS_MAX) };
    });
  }

  async putRole(name: string, grants: readonly Grant[], options: RequestOptions): Promise<{ readonly isNew: boolean }> {
    this.#rejectReadOnlyRole(name);
    let isNew = false;
    await this.#change(options, (current) => {
      const otherRoles = current.roles.filter((role) => role.name !== name);
      isNew = otherRoles.length === current.roles.length;
      return this.#validate({ ...current, roles: [...otherRoles, { name, grants }] }, []);
    });
    return { isNew };
  }

  async deleteRole(name: string, options: RequestOptions): Promise<void> {
    this.#rejectReadOnlyRole(name);
    await this.#change(options, (current) => {
      const roles = current.roles.filter((role) => role.name !== name);
      if (roles.length === current.roles.length)
        throw new MeridianError(
          'ROLE_NOT_FOUND',
          'There is no role with this name. It was deleted before, or the name is wrong: list the roles to see their names.',
        );
      // Reject the deletion of a role that a token still has. A later role with the same name would give
      // that token unintended permissions.
      const holder = this.#unexpiredTokens(current).find((token) => token.roles.includes(name));
      if (holder)
        throw conflict(
          `The token "${holder.name}" (id ${holder.id}) has this role, so the role cannot be deleted. Revoke the token first.`,
        );
      return { ...current, roles };
    });
  }

  #rejectReadOnlyRole(name: string): void {
    if (BUILT_IN_ROLES.has(name))
      throw conflict(
        `The role "${name}" is built in, and cannot be changed or deleted. For a role of your own, choose another name.`,
      );
    if (this.#rules?.roles.has(name))
      throw conflict(
        `The role "${name}" is in the cluster file. Change it there, and restart the nodes one at a time.`,
      );
  }

  /**
   * Changes the stored tokens and roles by consensus, and removes expired tokens in the same change.
   * @throws ACCESS_CONFLICT, QUORUM_UNAVAILABLE, OUTCOME_UNKNOWN, and whatever `change` throws
   */
  async #change(options: RequestOptions, change: (current: AccessDefinition) => AccessDefinition): Promise<void> {
    // Reject changes on an open cluster (one without access control), because anybody could create a token
    // there that would still work after access control is enabled.
    if (!this.#rules)
      throw conflict('This cluster has no access control. Add the section "access" to the cluster file first.');
    await this.#definitions.change(ACCESS_DEFINITION_NAME, options, (current = NO_ACCESS_DEFINITION) =>
      change({ ...current, tokens: this.#unexpiredTokens(current) }),
    );
  }
}

function toTokenInfo({ id, name, roles, expiresAtMs }: StoredToken): TokenInfo {
  return { id, name, roles, expiresAtMs };
}

/** The error for a token that may or may not have been created. Its secret was never returned, so a retry creates a different token. */
function tokenOutcomeUnknown({ id }: StoredToken, { figures: details }: MeridianError): MeridianError {
  return new MeridianError(
    'OUTCOME_UNKNOWN',
    `The token ${id} may have been created, but its secret cannot be retrieved. Create another one, and revoke ${id} if it is in the list of tokens.`,
    { ...details, id },
  );
}

function conflict(detail: string): MeridianError {
  return new MeridianError('ACCESS_CONFLICT', detail);
}

/**
 * The error for an unknown token id, with advice if the caller has sent a token's secret or name instead. Tokens are
 * revoked only by id, because several may share a name during rotation.
 */
function tokenNotFound(givenId: string, hashOfGivenId: string, unexpiredTokens: readonly StoredToken[]): MeridianError {
  const bySecret = unexpiredTokens.find(({ sha256 }) => sha256 === hashOfGivenId);
  if (bySecret)
    return new MeridianError(
      'TOKEN_NOT_FOUND',
      `Nothing was revoked: this is the secret of a token that still works. Revoke it by its id: "meridian token revoke ${bySecret.id}".`,
    );
  const ids = unexpiredTokens.filter(({ name }) => name === givenId).map(({ id }) => id);
  const description =
    ids.length === 1
      ? 'a token that still works. Revoke it by its id'
      : 'tokens that still work. Revoke each by its id';
  return new MeridianError(
    'TOKEN_NOT_FOUND',
    ids.length === 0
      ? 'No token has this id. It was revoked before or has expired, or the id is wrong: list the tokens to see their ids.'
      : `Nothing was revoked: "${givenId}" is the name of ${description}: ${ids.map((id) => `"meridian token revoke ${id}"`).join(', ')}.`,
  );
}
