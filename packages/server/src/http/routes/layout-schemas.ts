// The schemas that the layout, rebalance and health routes share.

import { invalidBody } from '@meridian/core/base/errors';
import { NAME_LENGTH_MAX, NAME_PATTERN } from '@meridian/core/base/ids';
import { ADDRESS_LENGTH_MAX } from '@meridian/core/base/request-limits';
import { CHANGE_PHASES } from '@meridian/core/cluster/placement/layout-phases';
import { type Static, Type } from 'typebox';
import type { RequestedRegion } from '../../node/service/layout.ts';
import { model, nullable, strictModel, stringEnum } from './schemas.ts';

export const LayoutPhase = stringEnum(['stable', ...CHANGE_PHASES], {
  description: '`stable`: no change is in progress. The other values are the phases of a change, in order.',
});

export const DataSizeFields = { keys: Type.Integer(), bytes: Type.Integer() };

/** The progress of a layout change. */
export const LayoutChangeFields = {
  version: nullable(
    Type.Integer({ description: 'The version of `/admin/layout`; `null` until the nodes have agreed on a layout.' }),
  ),
  phase: LayoutPhase,
  isPaused: Type.Boolean(),
  isCancelled: Type.Boolean({ description: 'The cluster is reverting to the layout from before the change.' }),
  reason: Type.Optional(
    Type.String({ description: 'The reason, if the cluster cancelled the last change automatically.' }),
  ),
  step: Type.Integer({ description: 'The number of the current phase. 0 if no change is in progress.' }),
  steps: Type.Integer({ description: 'The total number of phases.' }),
  copied: model('DataSize', DataSizeFields, {
    description: 'The data that stores have received so far and did not hold before.',
  }),
  planned: nullable(
    model('DataSize', DataSizeFields, {
      description:
        'The data that stores must receive according to the plan. `null` if there was no plan, or the change ' +
        'is being reverted.',
    }),
  ),
  waitingFor: Type.Array(
    model('AwaitedStore', {
      store: Type.String(),
      reachable: Type.Boolean(),
      needsRefill: Type.Optional(
        Type.Boolean({ description: 'The store has lost rows, and the change waits until it is refilled.' }),
      ),
    }),
    {
      description: 'Stores that have not completed this phase. A change waits for stores that are down.',
    },
  ),
};

const Name = Type.String({ minLength: 1, maxLength: NAME_LENGTH_MAX });
export const LayoutVersion = Type.Integer({ minimum: 1 });
const Address = Type.String({
  pattern: '^(\\[[0-9a-fA-F:.]+\\]|[^\\s:/]+):[0-9]{1,5}$',
  maxLength: ADDRESS_LENGTH_MAX,
});
const StoreFields = {
  name: Name,
  capacity: Type.Optional(Type.Number({ exclusiveMinimum: 0, maximum: 1_000, default: 1 })),
  /** The layout version that added the store. */
  joined: Type.Optional(Type.Integer({ minimum: 1, default: 1 })),
};
const Correction = Type.Number({
  minimum: 0.01,
  maximum: 1,
  description:
    "The hash ring multiplies the store's capacity by this factor. A rebalance adjusts the factor to even out the " +
    'data. With 0.01, a new store joins almost empty. ' +
    'If omitted, an existing store keeps its factor.',
});

export const RequestedLayout = model(
  'WantedLayout',
  {
    regions: Type.Array(
      strictModel('WantedRegion', {
        name: Name,
        latitude: Type.Optional(Type.Number({ minimum: -90, maximum: 90 })),
        longitude: Type.Optional(Type.Number({ minimum: -180, maximum: 180 })),
        stores: Type.Array(
          strictModel('WantedStore', {
            ...StoreFields,
            zone: Type.Optional(Name),
            correction: Type.Optional(Correction),
          }),
          { minItems: 1 },
        ),
        /** Stores that were removed from the region. `left` is the layout version that removed each. */
        formerStores: Type.Optional(
          Type.Array(strictModel('WantedFormerStore', { ...StoreFields, left: LayoutVersion })),
        ),
        nodes: Type.Optional(
          Type.Array(strictModel('WantedNode', { name: Name, store: Name, http: Address, peer: Address }), {
            description: 'Required for new stores. If omitted, the region keeps the nodes of its remaining stores.',
          }),
        ),
      }),
      { minItems: 1 },
    ),
    voting: Type.Optional(
      stringEnum(['all', 'balanced'], {
        description:
          'Which stores vote on the metadata. `balanced` leaves each of three or more regions fewer than half of the ' +
          'votes. That is the default if it is in effect already, or if the stores change and it tolerates as many ' +
          'failed ones.',
      }),
    ),
    voters: Type.Optional(Type.Array(Type.String(), { description: 'If present, these must be the current voters.' })),
  },
  {
    description: 'The new layout, in the format of `GET /admin/layout`. Other fields are ignored.',
  },
);

const NAME = new RegExp(NAME_PATTERN);

/**
 * Converts a requested layout to the regions that the layout service takes, and fills in defaults.
 * @throws INVALID_BODY for a name that is not valid in a cluster file
 */
export function parseRequestedRegions({ regions }: Static<typeof RequestedLayout>): readonly RequestedRegion[] {
  const namedItems = regions.flatMap((region) => [
    region,
    ...region.stores,
    ...(region.formerStores ?? []),
    ...(region.nodes ?? []),
  ]);
  const invalidItem = namedItems.find(({ name }) => !NAME.test(name));
  if (invalidItem)
    throw invalidBody(
      `${JSON.stringify(invalidItem.name)} cannot be a name. Names have 1 to 63 of the characters a-z, 0-9 and "-".`,
    );
  return regions.map(({ stores, formerStores = [], nodes, ...region }) => {
    const withDefaultsAndRegion = <Store extends object>(store: Store) => ({
      capacity: 1,
      joined: 1,
      ...store,
      region: region.name,
    });
    return {
      ...region,
      stores: stores.map(withDefaultsAndRegion),
      formerStores: formerStores.map(withDefaultsAndRegion),
      nodes: nodes?.map((node) => ({ ...node, region: region.name })),
    } as unknown as RequestedRegion;
  });
}
