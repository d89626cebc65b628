// Draws one region's hash ring, with each store's share of the partitions. A store lists the partitions that it holds
// (`held`), those of which it is the first replica (`owned`), and those that a running layout change adds (`arriving`)
// or removes (`leaving`). By default, each store's `owned` partitions are grouped into one arc. Once the user chooses a
// store, the ring shows all of its `held` partitions at their real positions.

import type { RegionRings } from '@meridian/client/api/types';
import { countText, plural } from '@meridian/client/reports/figures';
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { buildArcsPath, pointAt } from './arcs.ts';
import { groupedPositions, shortStoreLabels } from './grouping.ts';

type Region = RegionRings['regions'][number];
type Store = Region['stores'][number] & { readonly color: string; readonly label: string };

interface RingProps {
  /** The number of partitions on the ring. */
  readonly count: number;
  /** The partition to highlight, if any. */
  readonly partition: number | undefined;
}

const [RADIUS, MOVING_RADIUS] = [80, 96];
/** A ring with more stores takes a whole row, and lists them in columns. */
const STORES_IN_COLUMN = 8;
/** The golden angle keeps the hues of adjacent stores distinct, however many there are. */
const HUE_STEP = 137.5;
/** A smaller share of the ring has no room for a label. */
const LABELLED_SHARE_MIN = 0.03;

export function RegionRing({ region, ...ringProps }: RingProps & { readonly region: Region }): VNode {
  const [chosenName, choose] = useState<string>();
  const labels = region.stores.length > 1 ? shortStoreLabels(region.stores.map(({ name }) => name)) : [];
  const stores = region.stores.map((store, at) => ({
    ...store,
    color: `oklch(0.72 0.12 ${185 + at * HUE_STEP})`,
    label: labels[at] ?? '',
  }));
  const heldMax = Math.max(1, ...stores.map(({ held }) => held.length));
  const chosen = stores.find(({ name }) => name === chosenName);
  const [only] = stores;
  // A circle of one color would say nothing.
  if (only && stores.length === 1 && only.arriving.length + only.leaving.length === 0)
    return (
      <figure class="ring" aria-label={`Ring of ${region.name}`}>
        <figcaption>{region.name}</figcaption>
        <p class="hint">{only.held.length === 0 ? '0 replicas' : `${only.name} holds all keys`}</p>
      </figure>
    );
  return (
    <figure class={stores.length > STORES_IN_COLUMN ? 'ring crowded' : 'ring'} aria-label={`Ring of ${region.name}`}>
      <figcaption>{region.name}</figcaption>
      <Circle stores={stores} chosen={chosen} {...ringProps} />
      <div class="stores">
        {stores.map((store) => (
          <button
            type="button"
            key={store.name}
            class="store"
            aria-pressed={store === chosen}
            onClick={() => choose(store === chosen ? undefined : store.name)}
          >
            <StoreShare store={store} heldMax={heldMax} {...ringProps} />
          </button>
        ))}
      </div>
    </figure>
  );
}

interface CircleProps extends RingProps {
  readonly stores: readonly Store[];
  readonly chosen: Store | undefined;
}

function Circle({ stores, chosen, count, partition }: CircleProps): VNode {
  const shownStores = chosen ? [chosen] : stores;
  const moving = new Set(shownStores.flatMap(({ arriving, leaving }) => [...arriving, ...leaving]));
  const heldCount = shownStores.reduce((sum, store) => sum + store.held.length, 0);
  const lines = [
    { look: 'total', text: chosen ? plural(heldCount, 'partition') : plural(heldCount / count, 'replica') },
    ...(partition === undefined ? [] : [{ look: 'marked', text: `partition ${partition}` }]),
    ...(moving.size === 0 ? [] : [{ look: 'moves', text: `${countText(moving.size)} moving` }]),
  ];
  const positionOf = chosen ? (real: number): number => real : groupedPositions(stores);
  const markerFraction = partition === undefined ? undefined : (positionOf(partition) + 0.5) / count;
  return (
    <svg class="circle" viewBox="-105 -105 210 210" role="img" aria-label={lines.map(({ text }) => text).join(', ')}>
      <circle class="track" r={RADIUS} />
      {shownStores.map((store) => (
        <path
          key={store.name}
          class="arcs"
          stroke={store.color}
          d={buildArcsPath((chosen ? store.held : store.owned).map(positionOf), count, RADIUS)}
        >
          <title>{store.name}</title>
        </path>
      ))}
      {!chosen && stores.length > 1 && <ArcMarks stores={stores} count={count} />}
      <path class="moving" d={buildArcsPath([...moving].map(positionOf), count, MOVING_RADIUS)} />
      {markerFraction !== undefined && (
        <path
          class="position"
          d={`M${pointAt(markerFraction, RADIUS - 18)}L${pointAt(markerFraction, MOVING_RADIUS + 5)}`}
        />
      )}
      {lines.map(({ look, text }, at) => (
        <text key={look} class={look} y={18 * (at - lines.length / 2) + 13}>
          {text}
        </text>
      ))}
    </svg>
  );
}

/** The gaps between the stores' arcs, and their labels. Hues alone cannot distinguish many stores. */
function ArcMarks({ stores, count }: Pick<CircleProps, 'stores' | 'count'>): VNode {
  let end = 0;
  const marks = stores.map(({ name, label, owned }) => {
    const [start, share] = [end, owned.length / count];
    end += share;
    if (share === 0) return undefined;
    return (
      <g key={name} class="arc-marks">
        <path d={`M${pointAt(start, RADIUS - 11)}L${pointAt(start, RADIUS + 11)}`} />
        {share >= LABELLED_SHARE_MIN && (
          <text class="arc-label" transform={`translate(${pointAt(start + share / 2, RADIUS)})`}>
            {label}
          </text>
        )}
      </g>
    );
  });
  return <>{marks}</>;
}

interface ShareProps extends RingProps {
  readonly store: Store;
  /** The partition count of the region's largest store, whose bar is drawn at full width. */
  readonly heldMax: number;
}

function StoreShare({ store, heldMax, count, partition }: ShareProps): VNode {
  const { name, color, label, held, arriving, leaving } = store;
  const percent = (partitions: number): string => `${Number(((100 * partitions) / count).toFixed(1))}%`;
  const countBeforeChange = held.length - arriving.length + leaving.length;
  const role = partition === undefined ? undefined : roleOf(store, partition);
  return (
    <>
      <svg class="share" aria-hidden="true">
        <rect width={`${(100 * held.length) / heldMax}%`} height="100%" fill={color} />
      </svg>
      <span class="store-name">
        {name.endsWith(label) ? name : `${label}: ${name}`}
        {role && <span class={role === 'replica' ? 'badge good' : 'badge warn'}>{role}</span>}
      </span>
      <span class="figure">
        {countBeforeChange !== held.length && `${percent(countBeforeChange)} → `}
        {percent(held.length)}
      </span>
    </>
  );
}

function roleOf({ held, arriving, leaving }: Store, partition: number): string | undefined {
  if (arriving.includes(partition)) return 'new replica';
  if (leaving.includes(partition)) return 'old replica';
  return held.includes(partition) ? 'replica' : undefined;
}
