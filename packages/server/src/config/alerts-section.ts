// Validates the cluster file's `alerts` section. `errorAt` builds the error for a field of that file.

import type { ClusterDocument } from './cluster-schema.ts';
import type { ConfigErrorFactory } from './setting-error.ts';

/** Where the nodes send alerts. These URLs may hold secrets. */
export type AlertReceivers = NonNullable<ClusterDocument['alerts']>;

/** Throws if a value is not an HTTP or HTTPS URL. The error omits the value, which may hold a secret. */
export function validateAlertReceivers(receivers: AlertReceivers, errorAt: ConfigErrorFactory): AlertReceivers {
  for (const [name, url] of Object.entries(receivers))
    if (!/^https?:/i.test(url) || !URL.canParse(url))
      throw errorAt(`alerts.${name}`, 'expected a URL that begins with https:// or http://');
  return receivers;
}
