import { KeyReservations } from '@meridian/server/node/eventual/key-reservations';

/*
 * A store is not told which request a write belongs to, and the node does not show it, because the nodes of one database forward writes to
 * each other. `KeyReservations.whenUnreserved` is the last stage that knows the request, and its callback starts the store's update synchronously.
 */

let current: string | undefined;

const whenUnreserved = Reflect.get(KeyReservations.prototype, 'whenUnreserved');
KeyReservations.prototype.whenUnreserved = function (this: KeyReservations, writes, request, store) {
  return whenUnreserved.bind(this)(writes, request, () => {
    current = request.requestId;
    try {
      return store();
    } finally {
      current = undefined;
    }
  });
};

/** The id of the request that is calling `Store.update` right now. Writes that were forwarded in a shared call have the id of the first. */
export function storingRequestId(): string | undefined {
  return current;
}
