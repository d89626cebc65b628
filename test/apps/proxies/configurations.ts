import { readFileSync } from 'node:fs';
import type { Certificate } from '../../support/certificates.ts';
import { Section } from '../../support/manual.ts';

export interface Place {
  /** Where the proxy listens, as `host:port`. */
  readonly front: string;
  readonly nodes: readonly string[];
}

export interface Configuration {
  readonly name: string;
  readonly program: 'nginx' | 'haproxy' | 'apache2';
  text(place: Place): string;
}

/** A configuration that the manual recommends, with other addresses and no other change. */
function movedTo({ front, nodes }: Place, configuration = ''): string {
  return configuration
    .replace(/(?<=listen |bind ):?8000/, front)
    .replaceAll(/^.*10\.0\.0\.(\d):8001.*\n/gm, (line, number: string) => (Number(number) > nodes.length ? '' : line))
    .replaceAll(/10\.0\.0\.(\d):8001/g, (_address, number: string) => nodes[Number(number) - 1] as string);
}

export const NGINX_DEFAULTS: Configuration = {
  name: 'nginx with its defaults',
  program: 'nginx',
  text: ({ front, nodes }) => `events {}
    http {
      upstream nodes { ${nodes.map((node) => `server ${node};`).join(' ')} }
      server { listen ${front}; location / { proxy_pass http://nodes; } }
    }`,
};

export const NGINX_WITH_GZIP: Configuration = {
  name: 'nginx with compression',
  program: 'nginx',
  text: (place) => NGINX_DEFAULTS.text(place).replace('http {', 'http { gzip on; gzip_types *; gzip_proxied any;'),
};

/** Also terminates TLS on this loopback port, and offers HTTP/2 there. */
export function nginxWithHttp2(port: number, { certificate, key }: Certificate): Configuration {
  return {
    name: 'nginx with TLS and HTTP/2',
    program: 'nginx',
    text: ({ front, nodes }) => `events {}
      http {
        upstream nodes { ${nodes.map((node) => `server ${node};`).join(' ')} keepalive 64; }
        server {
          listen ${front};
          listen 127.0.0.1:${port} ssl http2;
          ssl_certificate ${certificate};
          ssl_certificate_key ${key};
          location / { proxy_http_version 1.1; proxy_set_header Connection ""; proxy_pass http://nodes; }
        }
      }`,
  };
}

export const HAPROXY_DEFAULTS: Configuration = {
  name: 'HAProxy with its defaults',
  program: 'haproxy',
  text: ({ front, nodes }) => `listen meridian
    mode http
    bind ${front}
    option httpchk
    ${nodes.map((node, at) => `server node-${at} ${node} check`).join('\n')}\n`,
};

export const APACHE_DEFAULTS: Configuration = {
  name: 'Apache with its defaults',
  program: 'apache2',
  text: ({ front, nodes }) => `Listen ${front}
    <Proxy balancer://nodes>
      ${nodes.map((node) => `BalancerMember http://${node}`).join('\n')}
    </Proxy>
    ProxyPass / balancer://nodes/\n`,
};

export const NGINX_OF_MANUAL: Configuration = {
  name: 'nginx as in the manual',
  program: 'nginx',
  text: (place) => movedTo(place, readFileSync(new URL('../../../deploy/nginx.conf', import.meta.url), 'utf8')),
};

/** Each drops one of the headers that retryable writes need. */
export const NGINX_WITHOUT_TICKETS = ['proxy_set_header Accept ""', 'proxy_hide_header Meridian-Ticket'].map(
  (directive): Configuration => ({
    name: `nginx with ${directive}`,
    program: 'nginx',
    text: (place) => NGINX_DEFAULTS.text(place).replace('proxy_pass', `${directive}; proxy_pass`),
  }),
);

export const HAPROXY_OF_MANUAL: Configuration = {
  name: 'HAProxy as in the manual',
  program: 'haproxy',
  text: (place) => movedTo(place, new Section('operations/load-balancer.md', 'HAProxy').blocks('haproxy')[0]),
};

/** The manual's section for the Redis port, appended to that for HTTP. `redis` has the addresses for Redis clients. */
export function haproxyWithRedis(redis: Place): Configuration {
  return {
    name: 'HAProxy as in the manual, with the Redis port',
    program: 'haproxy',
    text(place) {
      const [block = ''] = new Section('operations/load-balancer.md', 'The Redis port').blocks('haproxy');
      const forRedis = block
        .replace('bind :6379', `bind ${redis.front}`)
        .replaceAll(/10\.0\.0\.(\d):6379 port 8001/g, (_address, number: string) => {
          const at = Number(number) - 1;
          return `${redis.nodes[at]} port ${place.nodes[at]?.split(':')[1]}`;
        });
      return `${HAPROXY_OF_MANUAL.text(place)}\n${forRedis}`;
    },
  };
}

/** Balances connections instead of requests, as a cloud's network load balancer does. */
export const TCP_BALANCER: Configuration = {
  name: 'HAProxy in TCP mode',
  program: 'haproxy',
  text: ({ front, nodes }) => `listen meridian
    mode tcp
    bind ${front}
    option httpchk GET /health/ready?data=false
    option redispatch 1
    default-server check inter 1s fall 2 rise 1
    ${nodes.map((node, at) => `server node-${at} ${node}`).join('\n')}\n`,
};

/** With the directives that the manual names. */
export const APACHE_OF_MANUAL: Configuration = {
  name: 'Apache as in the manual',
  program: 'apache2',
  text(place) {
    const section = new Section('operations/load-balancer.md', 'Apache');
    const directives = ['AllowEncodedSlashes', 'ProxyTimeout', 'LimitRequestLine'].map((name) => section.quoted(name));
    return `${APACHE_DEFAULTS.text(place).trimEnd()} ${section.quoted('nocanon')}\n${directives.join('\n')}\n`;
  },
};

export const OF_MANUAL = [NGINX_OF_MANUAL, HAPROXY_OF_MANUAL];
export const CONFIGURATIONS = [NGINX_DEFAULTS, HAPROXY_DEFAULTS, APACHE_DEFAULTS, ...OF_MANUAL];
