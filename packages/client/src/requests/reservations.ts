/**
 * An internal request option that holds the id of a reservation, formerly called a *turn*: the caller's place in the
 * queue that nodes keep for a hot key. The client's `update` and `lock` set it. Sent as the header `Meridian-Turn`.
 */
export const RESERVATION: unique symbol = Symbol('turn');

export interface WithReservation {
  readonly [RESERVATION]?: string | undefined;
}
