/**
 * The option with which `update` and `lock` identify their reservation (a place in the queue) on a hot
 * key. Sent as the header `Meridian-Turn`.
 */
export const TURN: unique symbol = Symbol('turn');

export interface WithTurn {
  readonly [TURN]?: string | undefined;
}
