import { once } from 'node:events';
import { join } from 'node:path';
import type { Session } from './session.ts';
import type { LoadKind } from './workload.ts';

/** A load whose rate does not depend on the responses. */
export interface OpenLoad {
  readonly url: string;
  readonly kind: LoadKind;
  /** Each has one request at a time. Requests that find none free are left out. */
  readonly connections: number;
  readonly perSecond: number;
  readonly seconds: number;
}

export interface OpenLoadResult {
  readonly acceptedPerSecond: number;
  /** Responses with an error. */
  readonly rejectedPerSecond: number;
  /** Of accepted requests, in milliseconds. */
  readonly p99Ms: number;
}

export async function runOpenLoad(session: Session, load: OpenLoad): Promise<OpenLoadResult> {
  const script = join(import.meta.dirname, 'open-loop-child.ts');
  const child = session.start(process.execPath, [script, JSON.stringify(load)], {
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
  });
  const [result] = (await Promise.race([
    once(child, 'message'),
    once(child, 'close').then(([code]) => {
      throw new Error(`the load generator ended with code ${code}`);
    }),
  ])) as [OpenLoadResult];
  return result;
}
