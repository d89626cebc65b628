/** The option with which `update` and `lock` name their turn on a busy key. It becomes the header `Meridian-Turn`. */
export const TURN: unique symbol = Symbol('turn');

export interface WithTurn {
  readonly [TURN]?: string | undefined;
}
