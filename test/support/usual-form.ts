import { toStandardForm } from '@meridian/server/http/request/proxy-safe-form';

/** For a `fetch` that plays a node: it gets the method and the path that the node's routes would see. It knows no results of writes. */
export function inUsualForm(node: typeof fetch): typeof fetch {
  return (input, init) => {
    const { origin, pathname, search } = new URL(input as string);
    if (pathname.startsWith('/result-of/')) return Promise.resolve(new Response('', { status: 404 }));
    const request = { method: init?.method ?? 'GET', url: pathname + search };
    toStandardForm(request);
    return node(origin + request.url, { ...init, method: request.method });
  };
}
