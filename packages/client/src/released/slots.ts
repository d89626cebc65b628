export { SKIPS_QUEUE, type Slot, type SlotRequest as Claim, Slots, type WithSkipsQueue } from '../http/slots.ts';
