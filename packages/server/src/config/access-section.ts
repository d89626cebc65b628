import { didYouMeanSuffix } from '@meridian/core/base/nearest';
import type { AccessRules } from '@meridian/core/cluster/access/access-rules';
import { BUILT_IN_ROLES } from '@meridian/core/cluster/access/grants';
import { type ClusterDocument, NAME_PATTERN } from './cluster-schema.ts';
import { parseIssuerRule } from './issuer-rules.ts';
import type { ConfigErrorFactory } from './setting-error.ts';

/**
 * Validates the cluster file's `access` section beyond what the schema can express, and fills in defaults.
 * Relative paths are resolved against `directory`. Throws the error that `errorAt` returns.
 */
export function parseAccessSection(
  section: NonNullable<ClusterDocument['access']>,
  directory: string,
  errorAt: ConfigErrorFactory,
): AccessRules {
  const { mode = 'enforce', tokens = [], roles = {}, anonymous = [], certificates, issuers } = section;
  for (const name of Object.keys(roles)) {
    if (!new RegExp(NAME_PATTERN).test(name))
      throw errorAt('access.roles', `'${name}' is not a name of 1 to 63 characters a-z, 0-9 and -`);
    if (BUILT_IN_ROLES.has(name)) throw errorAt(`access.roles.${name}`, 'this is a built-in role: choose another name');
  }
  const knownRoles = [...BUILT_IN_ROLES.keys(), ...Object.keys(roles)];
  checkRoles(anonymous, 'access.anonymous', knownRoles, errorAt);
  tokens.forEach(({ name, sha256, tokenFile, roles: assignedRoles }, at) => {
    if ((sha256 === undefined) === (tokenFile === undefined))
      throw errorAt(`access.tokens[${at}]`, 'expected either sha256 or tokenFile');
    checkRoles(assignedRoles, `access.tokens[${at}].roles`, knownRoles, errorAt);
    const earlierTokens = tokens.slice(0, at);
    if (earlierTokens.some((other) => other.name === name))
      throw errorAt(`access.tokens[${at}].name`, `another token is already called '${name}': choose another name`);
    const duplicate = earlierTokens.find((other) => sha256 !== undefined && other.sha256 === sha256);
    if (duplicate)
      throw errorAt(
        `access.tokens[${at}].sha256`,
        `this is the same token as '${duplicate.name}': give each entry its own token`,
      );
  });
  certificates?.forEach(({ subject, roles: assignedRoles }, at) => {
    checkRoles(assignedRoles, `access.certificates[${at}].roles`, knownRoles, errorAt);
    if (certificates.findIndex((other) => other.subject === subject) !== at)
      throw errorAt(
        `access.certificates[${at}].subject`,
        `'${subject}' is already listed: give it all its roles in one entry`,
      );
  });
  issuers?.forEach((issuer, at) => {
    for (const [value, assignedRoles] of Object.entries(issuer.roles))
      checkRoles(assignedRoles, `access.issuers[${at}].roles[${JSON.stringify(value)}]`, knownRoles, errorAt);
  });
  const grants = Object.entries(roles).map(
    ([name, roleGrants]) => [name, roleGrants.map((grant) => ({ prefix: '', ...grant }))] as const,
  );
  // Tokens with a `tokenFile` are added later, when their files are read.
  const hashedTokens = tokens.flatMap(({ name, sha256, roles: assignedRoles }) =>
    sha256 === undefined ? [] : [{ name, sha256, roles: assignedRoles }],
  );
  return {
    mode,
    tokens: hashedTokens,
    roles: new Map(grants),
    anonymous,
    certificates,
    issuers: issuers?.map((issuer, at) =>
      parseIssuerRule(issuer, directory, (field, problem) => errorAt(`access.issuers[${at}]${field}`, problem)),
    ),
  };
}

function checkRoles(
  roles: readonly string[],
  at: string,
  knownRoles: readonly string[],
  errorAt: ConfigErrorFactory,
): void {
  const unknownRoleIndex = roles.findIndex((role) => !knownRoles.includes(role));
  if (unknownRoleIndex < 0) return;
  const name = roles[unknownRoleIndex] as string;
  throw errorAt(`${at}[${unknownRoleIndex}]`, `there is no role '${name}'${didYouMeanSuffix(name, knownRoles)}`);
}
