export { isBearerToken } from '../../../core/src/base/bearer-token.ts';
export type { Token } from '../api/token.ts';
export { authorizationOf, withToken } from '../http/token.ts';
