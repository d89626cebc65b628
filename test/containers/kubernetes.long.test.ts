// @module-tag release/kubernetes

// The tests of a group follow each other on one deployment, while an application writes. They run on one machine, with a DNS
// cache of 30 seconds, and cover evictions, the restart loop, a pod on an empty volume, adding a node, and an upgrade from the
// previous release. No strong write may fail for lack of a majority, and no acknowledged write may be lost.

import { readFileSync, writeFileSync } from 'node:fs';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { NEWEST } from '../released/releases.ts';
import { eventually } from '../support/eventually.ts';
import { Section } from '../support/manual.ts';
import { Kubernetes } from './kubernetes/cluster.ts';
import { IMAGE_FILE, imageOf, TAGS } from './kubernetes/images.ts';
import { REGIONS, Shop } from './kubernetes/shop.ts';

const PODS = REGIONS.map((region) => `${region}-node-0`);
/** The first run also downloads the programs, and makes the stand-ins for the base images. */
const START_MS_MAX = 1_200_000;
const kubernetes = new Kubernetes();
const shop = new Shop(kubernetes);
const section = (heading: string) => new Section('operations/containers.md', heading);
const kubectl = (words: string) => kubernetes.run(`kubectl -n meridian ${words}`);
const meridian = (pod: string, words: string) => kubectl(`exec ${pod} -- meridian ${words}`);
const ofPods = async (path: string) => (await kubectl(`get pods -o 'jsonpath={.items[*]${path}}'`)).split(' ');

function edit(path: string, before: string | RegExp, after: string): void {
  const text = readFileSync(kubernetes.file(path), 'utf8');
  expect(text).toMatch(before);
  writeFileSync(kubernetes.file(path), text.replace(before, after));
}

async function deploy(): Promise<void> {
  const [start = '', check = '', grant = ''] = section('Deploying').blocks('sh');
  await kubernetes.run('kubectl create namespace shop');
  await kubernetes.run(start);
  await eventually(() => kubernetes.run(check), { what: 'a cluster that passes the check', everyMs: 5_000 });
  await kubernetes.run(grant);
  await shop.start();
}

async function undeploy(): Promise<void> {
  await kubernetes.run('kubectl delete namespace --ignore-not-found shop meridian');
  kubernetes.resetFiles();
}

/** Runs `change`, and checks that no region lacked a majority meanwhile, and that no acknowledged write is lost. */
async function expectMajorityDuring(change: () => Promise<unknown>): Promise<void> {
  const before = await shop.writes();
  await change();
  await shop.progress();
  const writes = (await shop.writes()).slice(before.length);
  const outcomes = Object.entries(Object.groupBy(writes, ({ region, outcome }) => `${region} ${outcome}`));
  console.log(
    outcomes
      .map(([outcome, some]) => `${outcome}: ${some?.length}`)
      .sort()
      .join(', '),
  );
  expect(writes.filter(({ outcome }) => outcome === 'QUORUM_UNAVAILABLE')).toEqual([]);
  for (const pod of PODS) expect(await shop.missingAt(pod)).toEqual([]);
}

async function restartAllPods(): Promise<void> {
  const before = await ofPods('.metadata.uid');
  await kubernetes.run(section('Upgrading, and changing the cluster file').blocks('sh').join(''));
  // The loop ends without an error if a pod does not come back.
  expect((await ofPods('.metadata.uid')).filter((uid) => before.includes(uid))).toEqual([]);
  expect(await ofPods('.status.containerStatuses[0].ready')).toEqual(PODS.map(() => 'true'));
}

/** Asks for an eviction, as `kubectl drain` does. @throws Error if the disruption budget forbids it */
function evict(pod: string): Promise<string> {
  const eviction = JSON.stringify({ apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name: pod } });
  const url = `/api/v1/namespaces/meridian/pods/${pod}/eviction`;
  return kubernetes.run(`kubectl create --raw ${url} -f - <<< "$eviction"`, { eviction });
}

/** Waits until a new pod has replaced one that is being deleted, and is ready. */
async function untilReplaced(pod: string): Promise<void> {
  const fields = `get pod ${pod} -o 'jsonpath={.metadata.deletionTimestamp}{.status.containerStatuses[0].ready}'`;
  await eventually(async () => (await kubectl(fields)) === 'true', { what: `a new ${pod}`, everyMs: 1_000 });
}

beforeAll(() => kubernetes.start(), START_MS_MAX);
afterEach(async ({ task }) => {
  if (task.result?.state !== 'fail') return;
  console.error(await kubernetes.run('kubectl get pods --all-namespaces'));
  console.error(await kubectl('logs --selector app.kubernetes.io/name=meridian --prefix --tail 15'));
});
afterAll(() => kubernetes.remove());

describe('a cluster that is deployed as the page on Kubernetes says', () => {
  beforeAll(deploy);

  it('keeps its majority when pods are evicted as fast as the disruption budget allows', () =>
    expectMajorityDuring(async () => {
      // Both other nodes dial us-east, so they need its new address.
      await evict('us-east-node-0');
      await expect(evict('eu-central-node-0')).rejects.toThrow('disruption budget');
      await eventually(() => evict('eu-central-node-0'), { what: 'the next eviction', everyMs: 1_000 });
      await untilReplaced('eu-central-node-0');
    }));

  it('keeps its majority during the restart loop', () => expectMajorityDuring(restartAllPods));

  it('has copied the data to a pod on an empty volume once that pod is ready', () =>
    expectMajorityDuring(async () => {
      const volume = () => kubectl("get pvc data-us-east-node-0 -o 'jsonpath={.spec.volumeName}'");
      const [volumeBefore, writes] = [await volume(), await shop.writes()];
      await kubectl('delete pvc data-us-east-node-0 --wait=false');
      await kubectl('delete pod us-east-node-0');
      await untilReplaced('us-east-node-0');
      const { key } = writes.findLast(({ outcome }) => outcome === 'ok') ?? {};
      const { replicas } = JSON.parse(await meridian('us-east-node-0', `inspect ${key} --namespace orders --json`));
      expect(replicas).toContainEqual(expect.objectContaining({ store: 'us-east-node-0', state: 'current' }));
      expect(await volume()).not.toBe(volumeBefore);
    }));

  it('gets a second node in one region', () =>
    expectMajorityDuring(async () => {
      const page = section('Adding a node');
      const [entry = ''] = page.blocks('yaml');
      edit('deploy/kubernetes/cluster.yaml', '  - name: eu-central\n', `${entry}$&`);
      edit(page.quoted('deploy/kubernetes/regions/'), 'count: 1', 'count: 2');
      await kubernetes.run(page.blocks('sh').join(''));
      await untilReplaced('us-east-node-1');
      expect(await ofPods('.metadata.name')).toEqual([...PODS, 'us-east-node-1'].sort());
      expect(await meridian('eu-central-node-0', 'layout show')).toContain('us-east-node-1');
      expect(await shop.missingAt('us-east-node-1')).toEqual([]);
    }));
});

describe(`a cluster of ${NEWEST}`, () => {
  beforeAll(async () => {
    await undeploy();
    edit(IMAGE_FILE, /newTag: .+/, `newTag: ${TAGS.previous}`);
    await deploy();
  });

  it('keeps its majority during an upgrade', () =>
    expectMajorityDuring(async () => {
      expect(await meridian('us-east-node-0', '--version')).toContain(NEWEST);
      edit(IMAGE_FILE, /newTag: .+/, `newTag: ${TAGS.current}`);
      await restartAllPods();
      expect(await ofPods('.spec.containers[0].image')).toEqual(PODS.map(() => imageOf('current')));
      await meridian('us-east-node-0', 'upgrade finish --yes');
    }));
});
