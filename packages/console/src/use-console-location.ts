import { useEffect, useState } from 'preact/hooks';
import { type ConsoleLocation, formatUrlFragment, parseUrlFragment } from './console-location.ts';

/** Navigates to a place. `replace` overwrites the current history entry, so that typing does not add an entry for each keystroke. */
export type Navigate = (place: ConsoleLocation, how?: 'replace') => void;

/** Keeps the current place in sync with the URL, so that links, reloading and the back button work. */
export function useConsoleLocation(): readonly [ConsoleLocation, Navigate] {
  const [place, setPlace] = useState(() => parseUrlFragment(location.hash));
  useEffect(() => {
    const follow = (): void => setPlace(parseUrlFragment(location.hash));
    follow();
    addEventListener('hashchange', follow);
    return () => removeEventListener('hashchange', follow);
  }, []);
  const go: Navigate = (next, how) => {
    setPlace(next);
    if (how === 'replace') history.replaceState(null, '', formatUrlFragment(next));
    else location.hash = formatUrlFragment(next);
  };
  return [place, go];
}
