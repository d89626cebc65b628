import type { NodeName, RegionName } from '@meridian/core/base/ids';
import { type Alert, idOf, ruleOf } from './alert.ts';

/** The alert state that one node has reported. */
export interface AlertReport {
  readonly alerts: readonly Alert[];
  /** Whether the node cannot reach the alert receivers. */
  readonly isFailing: boolean;
}

/**
 * The alerts that enough nodes see. `reports` has each node's latest report, even if the node is down. `live`
 * has the region of each node that is up: if several nodes must agree, only these count.
 */
export function agreedAlerts(
  reports: ReadonlyMap<NodeName, AlertReport>,
  live: ReadonlyMap<NodeName, RegionName>,
): readonly Alert[] {
  const seen = Map.groupBy(
    [...reports].flatMap(([node, { alerts }]) => alerts.map((alert) => ({ node, alert }))),
    ({ alert }) => idOf(alert),
  );
  return [...seen.values()].flatMap((views) => {
    const [{ alert }] = views as [(typeof views)[number]];
    const rule = ruleOf(alert);
    if (!rule) return [];
    const nodes = new Set(views.map((view) => view.node));
    const regions = rule.seenBy === 'region' ? [...new Set(live.values())] : [undefined];
    const isAgreed = (region: RegionName | undefined): boolean =>
      [...live].every(([node, its]) => nodes.has(node) || (region !== undefined && its !== region));
    if (rule.seenBy !== undefined && !regions.some(isAgreed)) return [];
    return [{ ...alert, sinceMs: Math.min(...views.map((view) => view.alert.sinceMs)) }];
  });
}
