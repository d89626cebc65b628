import { toUsualForm } from '@meridian/server/http/request/proxy-safe-form';

/** For a `fetch` that plays a node: it gets the method and the path that the node's routes would see. */
export function inUsualForm(node: typeof fetch): typeof fetch {
  return (input, init) => {
    const { origin, pathname, search } = new URL(input as string);
    const request = { method: init?.method ?? 'GET', url: pathname + search };
    toUsualForm(request);
    return node(origin + request.url, { ...init, method: request.method });
  };
}
