import { systemRandom } from '../../system/system-random.ts';
import type { DialIntent } from './handshake.ts';

/** The intent of a new process's first, direct connection. */
export function firstConnection(): DialIntent {
  return { purpose: { kind: 'main', dialerProcessId: systemRandom.id(12), attemptNumber: 1, relayOrDestination: '' } };
}
