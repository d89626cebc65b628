// Implements `meridian layout drop-restored`.

import type { DropPreview } from '@meridian/client/api/types';
import type { MeridianClient } from '@meridian/client/client';
import { plural } from '@meridian/client/reports/figures';
import { type ClientFlags, clientOf } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { type ConfirmFlags, confirm } from '../input/confirm.ts';
import { printOutcome } from '../output/results.ts';
import { sampleKeysText } from '../output/sample-keys.ts';

interface DropFlags extends ClientFlags, ConfirmFlags {
  readonly dryRun?: boolean;
}

type WholePreview = Omit<DropPreview, 'cursor'>;

const SAMPLES_SHOWN = 10;

export async function dropRestored(store: string, flags: DropFlags, dependencies: Dependencies): Promise<void> {
  const client = clientOf(flags, dependencies);
  const preview = await previewWholeStore(client, store);
  const findings = describe(preview);
  // With nothing to erase, this is probably the store that lacks the keys, and its refill would copy them.
  if (flags.dryRun || preview.erased === 0)
    return printOutcome(`${findings} Nothing was changed.`, preview, flags, dependencies);
  const question = `${findings} Erase them, and refill ${store}? If they were lost rather than deleted, this erases their last copy.`;
  await confirm(question, flags, dependencies, { fields: preview });
  await client.dropRestored(store);
  const line = `The store ${store} is erasing ${plural(preview.erased, 'key')}${examplesOf(preview)}, and copying newer writes. "meridian status" shows it as bootstrapping until it has finished.`;
  await printOutcome(line, preview, flags, dependencies);
}

async function previewWholeStore(client: MeridianClient, store: string): Promise<WholePreview> {
  let whole: WholePreview = { store, erased: 0, kept: 0, samples: [] };
  let cursor: string | undefined;
  do {
    const part = await client.previewDropRestored(store, cursor);
    const samples = [...whole.samples, ...part.samples].slice(0, SAMPLES_SHOWN);
    whole = { store, erased: whole.erased + part.erased, kept: whole.kept + part.kept, samples };
    cursor = part.cursor ?? undefined;
  } while (cursor !== undefined);
  return whole;
}

function describe(preview: WholePreview): string {
  const { store, erased, kept } = preview;
  const keeps = kept === 0 ? '' : `The store ${store} keeps ${plural(kept, 'key')} that a third replica has too. `;
  return `${keeps}The store ${store} has ${plural(erased, 'key')} that all other replicas lack${examplesOf(preview)}.`;
}

function examplesOf({ samples }: WholePreview): string {
  return samples.length === 0 ? '' : `, such as ${sampleKeysText(samples)}`;
}
