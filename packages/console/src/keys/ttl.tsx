// Components that show and change a key's TTL.

import { momentText } from '@meridian/client/reports/figures';
import { ttlText } from '@meridian/client/reports/inspection';
import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { nodeNowMs } from '../node-clock.ts';

const UNIT_SECONDS = { seconds: 1, minutes: 60, hours: 3_600, days: 86_400 } as const;
type Unit = keyof typeof UNIT_SECONDS;

interface TtlProps {
  readonly expiresAt: string | null | undefined;
  /** Receives the new TTL in seconds from now, or `null` for no expiry. The callback is `undefined` if the TTL cannot be changed. */
  readonly onChange: ((seconds: number | null) => void) | undefined;
}

export function Ttl({ expiresAt, onChange }: TtlProps): VNode {
  const [isEditing, setIsEditing] = useState(false);
  if (isEditing && onChange)
    return (
      <TtlForm
        onDone={(seconds) => {
          setIsEditing(false);
          if (seconds !== undefined) onChange(seconds);
        }}
      />
    );
  return (
    <p class="buttons">
      {expiresAt ? <Countdown expiresAt={expiresAt} /> : <span>Never expires.</span>}
      {onChange && (
        <button type="button" class="plain" onClick={() => setIsEditing(true)}>
          Change the TTL
        </button>
      )}
    </p>
  );
}

/** Returns the node's time, and re-renders the component every second. */
function useNowMs(): number {
  const [, setTicks] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => setTicks((ticks) => ticks + 1), 1_000);
    return () => clearInterval(timer);
  }, []);
  return nodeNowMs();
}

export function TimeLeft({ expiresAt }: { readonly expiresAt: string }): VNode {
  return <span class="count whole">TTL {ttlText(expiresAt, useNowMs())}</span>;
}

function Countdown({ expiresAt }: { readonly expiresAt: string }): VNode {
  const nowMs = useNowMs();
  return (
    <span>
      Expires {Date.parse(expiresAt) > nowMs && `in ${ttlText(expiresAt, nowMs)}, `}at {momentText(expiresAt)}.
    </span>
  );
}

/** `onDone` gets the new TTL in seconds, `null` for no expiry, or `undefined` if the user cancels. */
export function TtlForm({ onDone }: { readonly onDone: (seconds?: number | null) => void }): VNode {
  const [amount, setAmount] = useState('1');
  const [unit, setUnit] = useState<Unit>('hours');
  const seconds = Number(amount) * UNIT_SECONDS[unit];
  const isValid = Number.isSafeInteger(seconds) && seconds > 0;
  return (
    <form
      class="buttons ttl"
      onSubmit={(event) => {
        event.preventDefault();
        if (isValid) onDone(seconds);
      }}
    >
      Expire in
      <input
        type="number"
        aria-label="Expire in"
        required
        min={1}
        value={amount}
        onInput={({ currentTarget }) => setAmount(currentTarget.value)}
      />
      <select aria-label="Unit" value={unit} onChange={({ currentTarget }) => setUnit(currentTarget.value as Unit)}>
        {Object.keys(UNIT_SECONDS).map((name) => (
          <option key={name}>{name}</option>
        ))}
      </select>
      <button type="submit" class="main" disabled={!isValid}>
        Set
      </button>
      <button type="button" onClick={() => onDone(null)}>
        Never expire
      </button>
      <button type="button" onClick={() => onDone()}>
        Cancel
      </button>
    </form>
  );
}
