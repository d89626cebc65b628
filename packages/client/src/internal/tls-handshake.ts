/** Only the message distinguishes this from a reset after the request was sent: Node gives both the code `ECONNRESET`. */
const CLOSED_IN_HANDSHAKE = 'Client network socket disconnected before secure TLS connection was established';

/** Whether `fetch` failed because the server closed the connection before TLS was set up, as a stopping node does. */
export function isClosedInHandshake(cause: unknown): boolean {
  return (cause as Partial<Error> | undefined)?.message === CLOSED_IN_HANDSHAKE;
}
