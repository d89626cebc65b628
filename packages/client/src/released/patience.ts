export { pause } from '../runtime/timers.ts';
export { withRateLimitRetries as withPatience } from '../sending/rate-limit-retries.ts';
