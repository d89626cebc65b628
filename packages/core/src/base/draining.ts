// How a node tells clients that it is about to stop, or to leave the cluster.

/** On each response of such a node. A client with several endpoints then moves to another. */
export const DRAINING_HEADER = 'Meridian-Draining';

/**
 * The header's value in the *closing notice*: the response with status 408 that a stopping node writes to an idle
 * connection before it closes that. A request that crosses the notice gets it as its response, and was not executed.
 */
export const CLOSED = 'closed';
