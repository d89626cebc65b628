import { useEffect, useRef, useState } from 'preact/hooks';
import { type ConsoleLocation, formatUrlFragment, parseUrlFragment } from './console-location.ts';
import { mayDiscardText } from './unsaved-text.ts';

/** Navigates to a place. `replace` overwrites the current history entry, so that typing does not add an entry for each keystroke. */
export type Navigate = (place: ConsoleLocation, how?: 'replace') => void;

/**
 * Keeps the current place in sync with the URL, so that links, reloading and the back button work. The user can
 * cancel a navigation that would discard unsaved text.
 */
export function useConsoleLocation(): readonly [ConsoleLocation, Navigate] {
  const [place, setPlace] = useState(() => parseUrlFragment(location.hash));
  const current = useRef(place);
  const tryMove = (next: ConsoleLocation): boolean => {
    const mayMove = keepsForms(current.current, next) || mayDiscardText();
    // Staying renders again too, which resets the control that the user has changed.
    current.current = mayMove ? next : { ...current.current };
    setPlace(current.current);
    return mayMove;
  };
  useEffect(() => {
    const follow = (): void => {
      if (!tryMove(parseUrlFragment(location.hash))) history.pushState(null, '', formatUrlFragment(current.current));
    };
    follow();
    addEventListener('hashchange', follow);
    return () => removeEventListener('hashchange', follow);
  }, []);
  const go: Navigate = (next, how) => {
    if (!tryMove(next)) return;
    if (how === 'replace') history.replaceState(null, '', formatUrlFragment(next));
    else location.hash = formatUrlFragment(next);
  };
  return [place, go];
}

/** Whether at most the search changes. A URL may leave out the view and the namespace, which the next one then names. */
function keepsForms(from: ConsoleLocation, to: ConsoleLocation): boolean {
  if (from.region !== to.region || from.key !== to.key) return false;
  return from.prefix !== to.prefix
    ? (from.view ?? to.view) === to.view && (from.namespace ?? to.namespace) === to.namespace
    : from.view === to.view && from.namespace === to.namespace;
}
