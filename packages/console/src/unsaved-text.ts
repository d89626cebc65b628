// Tracks text that the user has typed but not saved, so that nothing discards it without asking.

import { useLayoutEffect, useMemo } from 'preact/hooks';

const formsWithText = new Set<object>();

/**
 * While `hasText` is set, the browser asks before it leaves the page, and so does `mayDiscardText`.
 * @returns a function to call if the text has been saved, and the page navigates before the form renders again
 */
export function useUnsavedText(hasText: boolean): () => void {
  const askBeforeUnload = useMemo(() => (event: Event) => event.preventDefault(), []);
  const release = (): void => {
    if (formsWithText.delete(askBeforeUnload)) removeEventListener('beforeunload', askBeforeUnload);
  };
  useLayoutEffect(() => {
    if (!hasText) return;
    formsWithText.add(askBeforeUnload);
    addEventListener('beforeunload', askBeforeUnload);
    return release;
  }, [hasText]);
  return release;
}

/** Asks the user if there is unsaved text. */
export function mayDiscardText(): boolean {
  return formsWithText.size === 0 || confirm('Discard the text that you have not saved?');
}
