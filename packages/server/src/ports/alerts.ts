import type { NodeName } from '@meridian/core/base/ids';
import type { AnnouncedAlerts } from '@meridian/core/protocol/ping';

/** The alert state that nodes exchange in their pings. */
export interface AlertGossip {
  /** Returns the state to send with the next ping, or `undefined` if there is nothing new. */
  announce(): AnnouncedAlerts | undefined;
  onAnnounced(node: NodeName, news: AnnouncedAlerts): void;
}

/**
 * Sends JSON to an alert receiver. A call without a message is a heartbeat. `signal` aborts the call.
 * @throws Error, whose message is logged and so never includes the receiver's URL, which may contain a secret
 */
export type SendToAlertReceiver = (signal: AbortSignal, message?: object) => Promise<void>;
