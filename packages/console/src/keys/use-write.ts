import { useRef, useState } from 'preact/hooks';

interface Writer {
  /** Runs `write`, unless an earlier one is still running. */
  readonly run: (write: () => Promise<unknown>) => void;
  readonly isWriting: boolean;
  /** Why the last write failed. */
  readonly failure: unknown;
  readonly clearFailure: () => void;
}

/** Runs a form's writes one at a time, so that a repeated click or key press writes once. */
export function useWrite(): Writer {
  const [{ isWriting, failure }, setState] = useState<{ isWriting: boolean; failure?: unknown }>({ isWriting: false });
  // The state would not do, because a second event can arrive before the next render.
  const isRunning = useRef(false);
  const end = (failure?: unknown): void => {
    isRunning.current = false;
    setState({ isWriting: false, failure });
  };
  const run = (write: () => Promise<unknown>): void => {
    if (isRunning.current) return;
    isRunning.current = true;
    setState({ isWriting: true });
    write().then(() => end(), end);
  };
  return { run, isWriting, failure, clearFailure: () => setState({ isWriting: isRunning.current }) };
}
