import type { MeridianClient } from '@meridian/client/client';
import { plural } from '@meridian/client/reports/figures';
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { failureText } from '../failure.ts';
import { DeleteConfirmation } from './confirmation.tsx';

interface PrefixDeletionProps {
  readonly client: MeridianClient;
  readonly prefix: string;
  readonly onDeleted: () => void;
}

/** In order: the button is shown, the keys are counted, the user confirms the count, and the deletion is running. */
type Step = 'offered' | 'counting' | { readonly found: number } | { readonly deleted: number };

/** Deletes all keys with a prefix, after counting them and asking for confirmation. */
export function PrefixDeletion({ client, prefix, onDeleted }: PrefixDeletionProps): VNode {
  const [step, setStep] = useState<Step>('offered');
  const [failure, setFailure] = useState<unknown>();
  /** Why the last count or deletion may have missed keys. */
  const [warning, setWarning] = useState<string>();
  const attempt = (stepWhileWorking: Step, work: () => Promise<Step>): void => {
    setFailure(undefined);
    setWarning(undefined);
    setStep(stepWhileWorking);
    work().then(setStep, (error: unknown) => {
      setFailure(error);
      setStep('offered');
    });
  };
  const count = (): void =>
    attempt('counting', async () => ({
      found: await client.deletePrefix(prefix, { dryRun: true, onIncomplete: setWarning }),
    }));
  const remove = (): void =>
    attempt({ deleted: 0 }, async () => {
      await client
        .deletePrefix(prefix, { onProgress: (deleted) => setStep({ deleted }), onIncomplete: setWarning })
        .finally(onDeleted);
      return 'offered';
    });
  const shownWarning = warning !== undefined && <span class="failure"> {warning}</span>;
  if (step === 'offered')
    return (
      <p>
        <button type="button" class="plain danger" onClick={count}>
          Delete all keys with this prefix
        </button>
        {failure !== undefined && <span class="failure"> {failureText(failure)}</span>}
        {shownWarning}
      </p>
    );
  if (step === 'counting') return <p class="hint">Counting…</p>;
  if ('deleted' in step) return <p class="hint">Deleting… {plural(step.deleted, 'key')} so far.</p>;
  return (
    <DeleteConfirmation onDelete={remove} onCancel={() => setStep('offered')}>
      Delete {plural(step.found, 'key')} with the prefix <bdi class="prefix-name">{prefix}</bdi> in all regions?{' '}
      <b>This has no undo</b>, unlike <code>meridian delete --prefix --save</code>.{shownWarning}
    </DeleteConfirmation>
  );
}
