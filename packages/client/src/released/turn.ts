export { RESERVATION as TURN, type WithReservation as WithTurn } from '../requests/reservations.ts';
