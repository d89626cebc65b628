import type { NodeName, RegionName } from '@meridian/core/base/ids';
import { type Alert, idOf, ruleOf } from './alert.ts';

/** What a node has said. */
export interface AlertReport {
  readonly alerts: readonly Alert[];
  /** Whether it fails to reach the receivers. */
  readonly isFailing: boolean;
}

/**
 * The alerts that enough nodes see. `reports` has what each node said last, also if it is down now. `live` has the region of each node that is
 * up: if several nodes must agree, only these count.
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
