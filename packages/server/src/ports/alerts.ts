import type { NodeName } from '@meridian/core/base/ids';
import type { AnnouncedAlerts } from '@meridian/core/protocol/extra-fields';

/** What the nodes tell each other about alerts, with their pings. */
export interface AlertNews {
  /** `undefined` if there is nothing new. */
  announce(): AnnouncedAlerts | undefined;
  onAnnounced(node: NodeName, news: AnnouncedAlerts): void;
}

/**
 * Sends JSON to a receiver of alerts. Without a message, it only calls the receiver. `signal` ends the call.
 * @throws Error, whose message is logged. So it never has the URL of the receiver, which may hold a secret
 */
export type CallReceiver = (signal: AbortSignal, message?: object) => Promise<void>;
