// The console's root component: login, navigation, and the views that the user's permissions allow.

import type { NamespaceInfo } from '@meridian/client/api/types';
import type { ComponentChildren, VNode } from 'preact';
import { useCallback, useMemo, useState } from 'preact/hooks';
import { Backups } from './backups.tsx';
import { Connection } from './connection.ts';
import { VIEWS, type View } from './console-location.ts';
import { failureText, needsToken } from './failure.ts';
import { KeysView } from './keys/keys.tsx';
import { Login } from './login.tsx';
import { Overview } from './overview/overview.tsx';
import { Requests } from './requests.tsx';
import { useConsoleLocation } from './use-console-location.ts';
import { usePolling } from './use-polling.ts';
import { type UserPermissions, userPermissionsOf } from './user-permissions.ts';

const POLL_INTERVAL_MS = 5_000;

export function App({ endpoint }: { readonly endpoint: string }): VNode {
  const [token, setToken] = useState<string>();
  const connection = useMemo(() => new Connection(endpoint, token), [endpoint, token]);
  const load = useCallback(() => fetchAccess(connection), [connection]);
  const { value: access, error } = usePolling(load, POLL_INTERVAL_MS);
  // Until a token has worked, any failure may be the token's: a node that is cut off cannot tell that one is unknown.
  if (needsToken(error) || (token !== undefined && !access))
    return (
      <Frame endpoint={endpoint}>
        <Login failure={token === undefined ? undefined : error} onToken={setToken} />
      </Frame>
    );
  if (access) return <Views endpoint={endpoint} connection={connection} {...access} />;
  return (
    <Frame endpoint={endpoint}>
      <p class={error ? 'summary bad' : 'hint'}>{error ? failureText(error) : 'Loading…'}</p>
    </Frame>
  );
}

interface Access {
  readonly permissions: UserPermissions;
  readonly namespaces: readonly NamespaceInfo[];
}

async function fetchAccess(connection: Connection): Promise<Access> {
  const client = connection.client();
  const [grants, namespaces] = await Promise.all([client.grants(), client.namespaces()]);
  return { permissions: userPermissionsOf(grants), namespaces };
}

interface ViewsProps extends Access {
  readonly endpoint: string;
  readonly connection: Connection;
}

function Views({ endpoint, connection, permissions, namespaces }: ViewsProps): VNode {
  // `place` is the user's location in the console (view, namespace, open key), and `go` navigates to another.
  const [place, go] = useConsoleLocation();
  const defaultNamespace = namespaces.find(({ name }) => name === 'default') ?? namespaces[0];
  const namespace = place.namespace ?? defaultNamespace?.name ?? 'default';
  const allowedViews = VIEWS.filter((view) => isAllowed(view, permissions, namespaces));
  const view = place.view && allowedViews.includes(place.view) ? place.view : allowedViews[0];
  return (
    <Frame
      endpoint={endpoint}
      views={allowedViews}
      view={view}
      // The open key and the region are kept while the user visits another view.
      onView={(next) => go(next === view ? { view, namespace: place.namespace } : { ...place, view: next })}
    >
      {view === undefined && (
        <p class="summary">
          This token has no permission for any view of the console. Reload the page, and enter another token.
        </p>
      )}
      {view === 'Overview' && (
        <Overview
          connection={connection}
          namespaces={namespaces}
          // In the demo cluster, admins may cut the emulated links between regions.
          mayCut={permissions.mayOnCluster('admin')}
          onOpen={(name) => go({ view: 'Keys', namespace: name })}
        />
      )}
      {view === 'Keys' && (
        <KeysView
          key={namespace}
          connection={connection}
          namespaces={namespaces}
          permissions={permissions}
          place={{ ...place, view, namespace }}
          go={go}
        />
      )}
      {view === 'Requests' && <Requests connection={connection} />}
      {view === 'Backups' && <Backups connection={connection} />}
    </Frame>
  );
}

function isAllowed(view: View, permissions: UserPermissions, namespaces: readonly NamespaceInfo[]): boolean {
  if (view === 'Overview' || view === 'Requests') return permissions.mayOnCluster('monitor');
  if (view === 'Backups') return permissions.mayOnCluster('admin');
  return namespaces.some(({ name }) => permissions.may('list', name, permissions.listablePrefix(name)));
}

interface FrameProps {
  readonly endpoint: string;
  readonly views?: readonly View[];
  readonly view?: View | undefined;
  readonly onView?: (view: View) => void;
  readonly children: ComponentChildren;
}

function Frame({ endpoint, views = [], view, onView, children }: FrameProps): VNode {
  return (
    <>
      <header>
        <strong>Meridian</strong>
        <nav>
          {views.map((name) => (
            <button
              type="button"
              key={name}
              aria-current={name === view ? 'page' : undefined}
              onClick={() => onView?.(name)}
            >
              {name}
            </button>
          ))}
        </nav>
        <a href={`${endpoint}/docs/`}>API</a>
      </header>
      <main onClickCapture={ignoreRepeatedClick}>{children}</main>
    </>
  );
}

/**
 * Makes a double click on a button count once. Its second click would otherwise press whatever the first has put under
 * the pointer, such as the confirmation of a deletion. Buttons that only toggle the display are exempt.
 */
function ignoreRepeatedClick(event: MouseEvent): void {
  if (event.detail < 2 || !(event.target as Element).closest('button:not([aria-expanded], [aria-pressed])')) return;
  event.preventDefault();
  event.stopPropagation();
}
