import { globSync } from 'node:fs';
import { join } from 'node:path';
import { PROTOCOL_VERSION, PROTOCOL_VERSION_MIN } from '@meridian/core/protocol/protocol';
import { parsePostgresUrl } from '@meridian/server/config/postgres-url';
import { parseRedisUrl } from '@meridian/server/config/redis-url';
import { describe, expect, it } from 'vitest';
import { compose, exposed, image, read, root, services, VARIABLES } from './deployment-files.ts';
import { environmentOf, lastOf } from './dockerfile.ts';

describe('docs/operations', () => {
  const [docker = '', kubernetes = ''] = read('docs/operations/containers.md').split(/^## Kubernetes$/m);
  const [database = '', cache = ''] = read('docs/operations/postgres.md').split(/^## The Redis cache$/m);
  const wordsAfter = (page: string, before: RegExp): readonly string[] =>
    [...page.matchAll(before)].map(([, word = '']) => word);

  it('names services of compose.yaml, and the ports that they are published on', () => {
    const named = wordsAfter(docker, /docker compose (?:exec|kill|start|stop) (?:-T )?([\w-]+)/g);
    expect(named.length).toBeGreaterThan(4);
    expect(named.filter((name) => !compose.services[name])).toEqual([]);
    const told = [...docker.matchAll(/([\w-]+) \| <http:\/\/(127\.0\.0\.1:\d+)>/g)].map(
      ([, name, at]) => `${name} ${at}`,
    );
    const published = services.flatMap(([name, { ports = [] }]) =>
      ports.slice(0, 1).map((port) => `${name} ${port.replace(/:\d+$/, '')}`),
    );
    expect(told.toSorted()).toEqual(published.toSorted());
  });

  it('says which versions of the protocol nodes speak', () => {
    expect(read('docs/operations/upgrading.md')).toContain(
      `Nodes speak versions ${PROTOCOL_VERSION_MIN} to ${PROTOCOL_VERSION} of the protocol`,
    );
  });

  it('names the image by paths and ports that it has', () => {
    const paths = wordsAfter(docker, /`(\/(?:etc|var)\/[\w./-]+)`/g);
    expect(paths).toEqual([environmentOf(image).MERIDIAN_CLUSTER, lastOf(image, 'WORKDIR')]);
    for (const port of exposed) expect(docker).toContain(String(port));
    for (const variable of wordsAfter(docker + kubernetes, /`(MERIDIAN_[A-Z_]+)`/g).filter(
      (name) => !/^MERIDIAN_(SERVICE_HOST)?$/.test(name),
    )) {
      expect(VARIABLES).toContain(variable);
    }
  });

  it('writes URLs of databases that Meridian takes, and tells of each of their parameters with its default', () => {
    const pages = globSync('*.md', { cwd: join(root, 'docs/operations') }).map((page) =>
      read(`docs/operations/${page}`),
    );
    const urls = pages.flatMap((page) => wordsAfter(page, /"(postgres:\/\/[^"]{4,})"/g));
    expect(urls.map((url) => parsePostgresUrl(url).host)).toHaveLength(5);
    const rows = [...database.matchAll(/^\| ((?:`[a-z_]+`(?:, )?)+) \| (\S+)/gm)];
    const told = new Map(
      rows.flatMap(([, names = '', fallback = '']) => wordsAfter(names, /`(\w+)`/g).map((name) => [name, fallback])),
    );
    let problem = '';
    try {
      parsePostgresUrl('postgres://u@h/d?no_such=1');
    } catch (error) {
      problem = (error as Error).message;
    }
    const known = problem.replace(/^.*: expected one of /, '').split(', ');
    expect(known.length).toBeGreaterThan(4);
    expect([...told.keys()].filter((name) => known.includes(name)).toSorted()).toEqual(known.toSorted());
    const { poolSize, statementTimeoutMs, schema } = parsePostgresUrl('postgres://u@h/d');
    expect(['pool', 'statement_timeout', 'schema'].map((name) => told.get(name))).toEqual([
      String(poolSize),
      String(statementTimeoutMs),
      `\`${schema}\``,
    ]);
  });

  it('tells of each parameter of a cache, with its default', () => {
    const rows = [...cache.matchAll(/^\| `([a-z_]+)` \| `(\S+)` \|/gm)].map(([, name = '', fallback = '']) => [
      name,
      fallback,
    ]);
    const given = new URLSearchParams(rows);
    expect(parseRedisUrl(`redis://h?${given}`)).toEqual(parseRedisUrl('redis://h'));
    expect(() => parseRedisUrl('redis://h?no_such=1')).toThrow(`expected one of ${[...given.keys()].join(', ')}`);
    const urls = [database, cache].flatMap((text) => wordsAfter(text, /"(redis:\/\/[^"]+)"/g));
    expect(urls.map((url) => parseRedisUrl(url).servers.length)).toEqual([1, 1, 1]);
  });
});
