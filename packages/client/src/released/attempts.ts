export { type AttemptSettings as Pace, Attempts, type Served } from '../sending/attempts.ts';
