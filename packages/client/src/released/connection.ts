export type { HttpRequest, HttpResponse as HttpAnswer, RepeatedEffect, Sender } from '../http/messages.ts';
export { DELAY_MS_MAX as TIMER_MS_MAX, timerDelayMs } from '../runtime/timers.ts';
export { BODY_BYTES_PER_MS, HttpConnection, slotRequestOf as claimOf, TRAVEL_MS } from '../sending/connection.ts';
