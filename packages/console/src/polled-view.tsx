import type { ComponentChildren, VNode } from 'preact';
import { failureText } from './failure.ts';
import type { Polled } from './use-polling.ts';

interface PolledViewProps {
  readonly polled: Pick<Polled<unknown>, 'value' | 'error'>;
  /** Shown until the first response arrives. */
  readonly loading?: string;
  readonly children: ComponentChildren;
}

/** Wraps what is drawn from a polled request. While the request fails, it dims the children, and says that they may be out of date. */
export function PolledView({ polled: { value, error }, loading = 'Loading…', children }: PolledViewProps): VNode {
  if (value === undefined) return <p class={error ? 'failure' : 'hint'}>{error ? failureText(error) : loading}</p>;
  return (
    <>
      {error !== undefined && (
        <p class="failure" role="alert">
          <b>This may be out of date.</b> {failureText(error)}
        </p>
      )}
      <div class={error === undefined ? undefined : 'old'}>{children}</div>
    </>
  );
}
