import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { listening } from '../../fixtures.testing.ts';

type Body = Readonly<Record<string, string>>;

/** As much of the JSON gateway of etcd as an import uses, for ASCII texts. The long tests import from a real etcd. */
export class FakeEtcd {
  url = '';
  /** The seconds that are left of the lease of a key. */
  leases: Readonly<Record<string, number>> = {};
  /** If it is set, requests need it. The password `p@ss` gets it. */
  token: string | undefined;
  readonly values: Record<string, string>;

  static async start(values: Readonly<Record<string, string>>): Promise<FakeEtcd> {
    const etcd = new FakeEtcd(values);
    const server = createServer((request, response) => {
      void json(request).then((body) => {
        const result = etcd.#respond(request.url, body as Body, request.headers.authorization);
        response.writeHead(result ? 200 : 401).end(JSON.stringify(result ?? { message: 'not logged in' }));
      });
    });
    etcd.url = `etcd://${await listening(server)}`;
    return etcd;
  }

  private constructor(values: Readonly<Record<string, string>>) {
    this.values = { ...values };
  }

  #respond(path: string | undefined, body: Body, token: string | undefined): object | undefined {
    if (path === '/v3/auth/authenticate') return body.password === 'p@ss' ? { token: this.token } : undefined;
    if (token !== this.token) return undefined;
    if (path === '/v3/lease/timetolive') return { TTL: String(this.leases[body.ID ?? '']) };
    const [start, end, limit] = [atob(body.key ?? ''), atob(body.range_end ?? ''), Number(body.limit)];
    const pairs = Object.keys(this.values)
      .filter((key) => key >= start && (end === '\0' || key < end))
      .sort()
      .map((key) => ({
        key: btoa(key),
        value: btoa(this.values[key] ?? ''),
        lease: key in this.leases ? key : undefined,
      }));
    return { kvs: pairs.slice(0, limit), more: pairs.length > limit };
  }
}
