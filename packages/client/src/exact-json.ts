// The public entry point `@meridian/client/exact-json`.

export { parseExact } from './json/exact-json.ts';
