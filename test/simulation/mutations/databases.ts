import { type Mutation, scenario } from './mutation.ts';

/** Bugs that separate a numbered Redis database from its owner. */
export const DATABASE_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'databases-stay-behind': {
    rule: 'the databases of a namespace follow its placement and residency',
    edits: [
      {
        file: 'packages/server/src/node/namespaces/namespaces.ts',
        find: 'return linkedDatabases(catalog, owner).map(',
        replacement: 'return linkedDatabases(catalog, owner).slice(1).map(',
      },
    ],
    foundBy: scenario('databases', 'databasesMoveWithTheirOwner'),
  },
  'new-database-outlives-drop': {
    rule: 'a SELECT that creates a database checks its owner again',
    edits: [
      {
        file: 'packages/server/src/node/namespaces/namespaces.ts',
        find: 'or is seen here.\n    await this.#refreshWithOwner(name, options);\n    this.checkDatabase(name);',
        replacement: 'or is seen here.',
      },
    ],
    foundBy: scenario('databases', 'noDatabaseOfADistantNodeOutlivesItsOwner'),
  },
  'databases-outlive-drop': {
    rule: 'the databases of a namespace are dropped with it',
    edits: [
      {
        file: 'packages/server/src/node/namespaces/namespace-drops.ts',
        find: 'dropping(definition.databases, nowMs,',
        replacement: 'dropping(undefined, nowMs,',
      },
    ],
    foundBy: scenario('databases', 'noDatabaseOutlivesItsOwner'),
  },
  'new-database-misses-residency': {
    rule: 'a change of residency reads the databases again after it is written',
    edits: [
      {
        file: 'packages/server/src/node/namespaces/namespaces.ts',
        find: 'if (isPlacing && result.namespace.databases) await',
        replacement: 'if (false) await',
      },
    ],
    foundBy: scenario('databases', 'aNewDatabaseMissesNoResidency'),
  },
  'database-ignores-residency': {
    rule: "Redis clients cannot use a database that has missed its owner's residency",
    edits: [
      {
        file: 'packages/server/src/node/namespaces/database-links.ts',
        find: 'owner && followsResidency(database, owner) ?',
        replacement: 'owner ?',
      },
    ],
    foundBy: scenario('databases', 'aDatabaseDroppedDuringAMoveMustBeAdoptedAgain'),
  },
};
