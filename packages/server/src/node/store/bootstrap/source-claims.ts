import type { StoreId } from '@meridian/core/base/ids';
import { type VectorEntries, vectorOf } from '@meridian/core/protocol/fields';
import type { VersionVector } from '@meridian/core/record/causality/version-vector';
import type { Store } from '../../../ports/store.ts';

// The claims that each source of a bootstrap had before it was read, which the store inherits at the end. They are kept
// on disk, because a source's later claims may cover writes that were not read. A store that forgot them in a restart
// would take a retired store's deleted values for new ones when that store returns.

const SOURCE_CLAIMS_ENTRY = 'source-claims';

type Metadata = Pick<Store, 'metadataEntry'>;

function readEntry(metadata: Metadata): Record<StoreId, VectorEntries> {
  return JSON.parse(metadata.metadataEntry(SOURCE_CLAIMS_ENTRY) || '{}');
}

export function readSourceClaims(metadata: Metadata, source: StoreId): VersionVector {
  return vectorOf(readEntry(metadata)[source] ?? []);
}

/** The metadata to write in the commit that completes the reading of `source`. */
export function entriesForSourceClaims(
  metadata: Metadata,
  source: StoreId,
  claims: VersionVector,
): ReadonlyMap<string, string> {
  const entry = { ...readEntry(metadata), [source]: [...claims] };
  return new Map([[SOURCE_CLAIMS_ENTRY, JSON.stringify(entry)]]);
}

/** Call this when a bootstrap starts or ends. */
export async function clearSourceClaims(store: Store): Promise<void> {
  if (store.metadataEntry(SOURCE_CLAIMS_ENTRY)) await store.setMetadataEntry(SOURCE_CLAIMS_ENTRY, '');
}
