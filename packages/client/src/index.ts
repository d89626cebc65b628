// The public entry point of the Meridian TypeScript client.

export * from './client.ts';
export * from './errors.ts';
export type { Schema } from './standard-schema.ts';
export type * from './transaction/types.ts';
export type * from './types.ts';
export type { Mirror } from './watch/mirror.ts';
export type * from './watch/types.ts';
