import type { Pool } from 'undici';

export function newUndiciPool(origin: string, options: Pool.Options): Pool;
