// The names of numbered Redis databases. Database 3 of the *owner* `shop` is the namespace `shop-3`.

export const DATABASE_COUNT = 16;

/** Database 0 is the owner itself. */
export function namespaceOfDatabase(owner: string, number: number): string {
  return number === 0 ? owner : `${owner}-${number}`;
}

/** The inverse of `namespaceOfDatabase`. `undefined` if no numbered database can have this name. */
export function parseDatabaseName(name: string): { readonly owner: string; readonly number: number } | undefined {
  const [, owner, digits] = /^(.+)-([1-9]\d?)$/.exec(name) ?? [];
  return owner !== undefined && Number(digits) < DATABASE_COUNT ? { owner, number: Number(digits) } : undefined;
}

/** The command that makes an existing namespace the database that its name suggests. */
export function adoptionCommand(name: string): string {
  return `meridian namespace create ${name} --update --database-of ${parseDatabaseName(name)?.owner}`;
}

/**
 * The namespaces that are named like a database of another, but are neither adopted nor declared to be no database.
 * `databaseOf` is as in the API.
 */
export function unadoptedDatabases(
  namespaces: readonly { readonly name: string; readonly databaseOf?: string | null | undefined }[],
): readonly string[] {
  const possibleOwners = new Set(namespaces.flatMap(({ name, databaseOf }) => (databaseOf ? [] : name)));
  return namespaces.flatMap(({ name, databaseOf }) =>
    databaseOf === undefined && possibleOwners.has(parseDatabaseName(name)?.owner ?? '') ? name : [],
  );
}
