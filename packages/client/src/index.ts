// The public entry point of the Meridian TypeScript client.

export type { Schema } from './api/standard-schema.ts';
export type * from './api/transaction-types.ts';
export type * from './api/types.ts';
export type * from './api/watch-types.ts';
export * from './client.ts';
export * from './released/errors.ts';
export type { Mirror } from './watch/mirror.ts';
