import { BoundedMap } from '../../../core/src/base/bounded-map.ts';
import { type Ticket, ticketIn } from '../../../core/src/base/write-id.ts';
import type { HttpAnswer } from '../connection.ts';

const NAMESPACES_MAX = 1_000;
/** If the wall clock has advanced this much further than the monotonic one, the process was probably suspended. */
const SUSPEND_MS_MIN = 30_000;

/** Returns a function that tells the time since now, suspends included. */
export function stopwatch(): () => number {
  const [monotonicMs, wallMs] = [performance.now(), Date.now()];
  return () => {
    const [awakeMs, totalMs] = [performance.now() - monotonicMs, Date.now() - wallMs];
    return totalMs - awakeMs > SUSPEND_MS_MIN ? totalMs : awakeMs;
  };
}

/** The last ticket of each namespace. Each is a function that advances its time to the present, so it outlasts idle periods. */
export class Tickets extends BoundedMap<string, () => Ticket> {
  constructor() {
    super(NAMESPACES_MAX);
  }

  onResponse(namespace: string, { headers }: HttpAnswer): void {
    const ticket = ticketIn(headers.get('meridian-ticket') ?? '');
    if (!ticket) return;
    const ageMs = stopwatch();
    this.set(namespace, () => ({ epoch: ticket.epoch, timeMs: Math.floor(ticket.timeMs + ageMs()) }));
  }
}
