// The console's routing: converts between what the user is looking at and the URL's fragment.

export const VIEWS = ['Overview', 'Keys', 'Requests', 'Backups'] as const;
export type View = (typeof VIEWS)[number];

/** The user's location in the console. All of it is kept in the URL's fragment, which browsers do not send to servers. */
export interface ConsoleLocation {
  readonly view?: View | undefined;
  readonly namespace?: string | undefined;
  /** The region whose keys are shown, unless it is the region of the node that served the page. */
  readonly region?: string | undefined;
  /** The prefix of the listed keys, or a pattern with `*`. */
  readonly prefix?: string | undefined;
  /** The open key. */
  readonly key?: string | undefined;
}

const PARAMETER_NAMES = ['namespace', 'region', 'prefix', 'key'] as const;

/** Returns a URL fragment such as `#Keys?namespace=default&key=cart:7`. */
export function formatUrlFragment(place: ConsoleLocation): string {
  const parameters = PARAMETER_NAMES.flatMap((name) => (place[name] === undefined ? [] : [[name, place[name]]]));
  // Colons and slashes are legal in a fragment, and keys are easier to read if these are not escaped.
  const query = new URLSearchParams(parameters).toString().replaceAll('%3A', ':').replaceAll('%2F', '/');
  return `#${place.view ?? ''}${query === '' ? '' : `?${query}`}`;
}

export function parseUrlFragment(fragment: string): ConsoleLocation {
  const [, name, query] = /^#([^?]*)(.*)$/s.exec(fragment) ?? [];
  const parameters = new URLSearchParams(query);
  return {
    view: VIEWS.find((view) => view === name),
    namespace: parameters.get('namespace') || undefined,
    region: parameters.get('region') || undefined,
    prefix: parameters.get('prefix') ?? undefined,
    key: parameters.get('key') || undefined,
  };
}
