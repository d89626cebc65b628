// The public entry point of the Meridian TypeScript client.

export type { WriteConditions } from './api/conditions.ts';
export type { Doubt, ErrorCode, FailedOperation, Figures, RetryAdvice } from './api/errors.ts';
export { MeridianRequestError, MeridianUnreachableError } from './api/errors.ts';
export type { Schema } from './api/standard-schema.ts';
export type { ClientCertificate } from './api/tls-options.ts';
export type { Token } from './api/token.ts';
export type * from './api/transaction-types.ts';
export type * from './api/types.ts';
export type * from './api/watch-types.ts';
export * from './client.ts';
export type { Mirror } from './watch/mirror.ts';
