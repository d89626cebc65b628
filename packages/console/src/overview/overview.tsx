// The Overview view: polls the cluster's status, and shows the summary, map, charts, nodes, rings and namespaces.

import type { Health, NamespaceInfo, RegionStatus, WanChange, WanStatus } from '@meridian/client/api/types';
import { accessLines, attentionLines } from '@meridian/client/reports/attention';
import type { VNode } from 'preact';
import { useCallback, useState } from 'preact/hooks';
import type { Connection } from '../connection.ts';
import { failureText, isForbiddenOrUnsupported } from '../failure.ts';
import { Charts } from '../history/charts.tsx';
import { Events } from '../history/events.tsx';
import { nodeNowMs } from '../node-clock.ts';
import { PolledView } from '../polled-view.tsx';
import { RingSection } from '../ring/ring-section.tsx';
import { usePolling } from '../use-polling.ts';
import { assessAvailability, type RequestAvailability } from './abilities.ts';
import { deriveRegionLinks } from './links.ts';
import { WorldMap } from './map.tsx';
import { Namespaces } from './namespaces.tsx';
import { Nodes } from './nodes.tsx';
import { type Summary, summarizeCluster } from './summary.ts';
import { changeToToggleLink, changeToToggleRegion, isIsolated } from './wan-changes.ts';

const STATUS_POLL_MS = 1_000;
const HISTORY_POLL_MS = 4_000;

interface Cluster {
  readonly health: Health;
  readonly regions: readonly RegionStatus[];
  /** The state of the emulated links between regions. Only the demo cluster has them. */
  readonly wan: WanStatus | undefined;
}

interface OverviewProps {
  readonly connection: Connection;
  readonly namespaces: readonly NamespaceInfo[];
  /** Whether the client may cut links in the demo. */
  readonly mayCut: boolean;
  readonly onOpen: (namespace: string) => void;
}

export function Overview({ connection, namespaces, mayCut, onOpen }: OverviewProps): VNode {
  const loadCluster = useCallback(() => fetchCluster(connection, mayCut), [connection, mayCut]);
  const { value: cluster, error, refresh } = usePolling(loadCluster, STATUS_POLL_MS);
  const loadHistory = useCallback(() => connection.client().history(), [connection]);
  const { value: history, error: historyError } = usePolling(loadHistory, HISTORY_POLL_MS);
  // If the status fails too, the headline says so for the whole page.
  const polledHistory = { value: history, error: error ? undefined : historyError };
  const [failure, setFailure] = useState('');
  if (!cluster) return <p class={error ? 'summary bad' : 'summary'}>{error ? failureText(error) : 'Loading…'}</p>;
  const { health, regions, wan } = cluster;
  const links = deriveRegionLinks(regions, health.region, wan);
  const unstyled = (_style: string, text: string): string => text;
  const warnings = [...attentionLines({ health, regions }, nodeNowMs(), unstyled), ...accessLines(health, unstyled)];
  // Which kinds of request still work while some stores are unavailable.
  const abilities = error ? [] : assessAvailability(regions, namespaces, health.region);
  const hasProblems = regions.some(({ nodes }) => nodes.some(({ problems }) => problems.length > 0));
  const summary: Summary = error
    ? { tone: 'bad', text: failureText(error), detail: 'Showing the last known state.' }
    : summarizeCluster(regions, links, health, warnings.length > 0);
  const changeWan = async (changeOf: (current: WanStatus) => WanChange): Promise<void> => {
    setFailure('');
    const client = connection.client();
    try {
      // Fetches the current state first, because the page's copy can be a second old.
      await client.wan(changeOf(await client.wan()));
      await refresh();
    } catch (thrown) {
      setFailure(failureText(thrown));
    }
  };
  return (
    <>
      {/* Nothing above the map may change its height in the demo, or a second click would miss. */}
      <div class={wan ? 'headline steady' : 'headline'}>
        <Headline {...summary} />
      </div>
      <div class={error ? 'old' : ''}>
        <WorldMap
          regions={regions}
          links={links}
          here={health.region}
          onToggle={
            wan &&
            (({ ends }) => void changeWan((current) => changeToToggleLink([ends[0].name, ends[1].name], current)))
          }
          isolation={
            wan && regions.length > 1
              ? {
                  isIsolated: (region) => isIsolated(region, wan),
                  onToggle: (region) => void changeWan((current) => changeToToggleRegion(region, current)),
                }
              : undefined
          }
        />
        {wan && (
          <p class="hint">This is a demo: click a link to cut it, or a region to isolate it. Click again to heal.</p>
        )}
        {failure !== '' && <p class="failure">{failure}</p>}
        {abilities.length > 0 && <Abilities abilities={abilities} node={health.node} hasProblems={hasProblems} />}
        {warnings.length > 0 && <Warnings lines={warnings} layout={health.layout} />}
        <PolledView polled={polledHistory}>{history && <Charts history={history} />}</PolledView>
        <Nodes regions={regions} node={health.node} />
        <RingSection connection={connection} namespaces={namespaces} layout={health.layout} />
        {history && (
          <PolledView polled={polledHistory}>
            <Events history={history} />
          </PolledView>
        )}
        <Namespaces namespaces={namespaces} health={health} onOpen={onOpen} />
      </div>
    </>
  );
}

function Headline({ tone, text, detail }: Summary): VNode {
  return (
    <>
      <p class={`summary ${tone}`} role="status">
        {text}
      </p>
      <p class="detail">{detail}</p>
    </>
  );
}

interface AbilitiesProps {
  readonly abilities: readonly RequestAvailability[];
  readonly node: string;
  /** Whether a reachable node has a problem, such as a full disk, which may make it unusable too. */
  readonly hasProblems: boolean;
}

const DOTS = { works: 'dot', partly: 'dot partly', fails: 'dot down' } as const;

function Abilities({ abilities, node, hasProblems }: AbilitiesProps): VNode {
  return (
    <div class="abilities">
      <span>
        At {node}
        {hasProblems && ', apart from the problems below'}:
      </span>
      <ul aria-label="What still works">
        {abilities.map(({ state, text }) => (
          <li key={text}>
            <span class={DOTS[state]} />
            {text}
          </li>
        ))}
      </ul>
    </div>
  );
}

/** Lists what else needs attention, with the same wording as `meridian status`. */
function Warnings({
  lines,
  layout: { phase, step, steps },
}: { readonly lines: readonly string[] } & Pick<Health, 'layout'>): VNode {
  return (
    <>
      {phase !== 'stable' && <progress aria-label="Change of the layout" value={step} max={steps} />}
      <ul class="notes">
        {lines.map((line) => (
          <li key={line}>{line}</li>
        ))}
      </ul>
    </>
  );
}

async function fetchCluster(connection: Connection, mayCut: boolean): Promise<Cluster> {
  const client = connection.client();
  const [health, regions, wan] = await Promise.all([
    client.health(),
    client.regions(),
    mayCut ? client.wan().catch(ignoreRejection) : undefined,
  ]);
  return { health, regions, wan };
}

/** Ignores a 403 or 404 response to the request for the WAN's state: only demo nodes have that route. */
function ignoreRejection(error: unknown): undefined {
  if (!isForbiddenOrUnsupported(error)) throw error;
}
