import { MeridianError } from '@meridian/core/base/errors';
import { StoreOpenError } from '@meridian/server/ports/store';
import { InvariantBroken } from '../cluster/invariant-broken.ts';
import type { Member } from '../cluster/member.ts';
import { contentOf, disksOfOtherCluster } from '../cluster/other-cluster.ts';
import type { SeededRandom } from '../ports/seeded-random.ts';
import { SimulatedDisk } from '../ports/simulated-store.ts';
import type { Fault, Run } from '../runner/parts.ts';

const OPTIONS = { requestId: 'mistake', level: 'eventual', timeoutMs: 500 } as const;

/**
 * An operator starts a node on another cluster's store, or on an empty one behind a closed firewall, and later undoes that. The node must
 * reject requests, report it, and change no data. The workloads get no exemption, so they check that everything comes back.
 */
export function wrongDisks({ cluster, workloads, has, tell }: Run, random: SeededRandom): Fault {
  const { time } = cluster;
  let isOver = false;
  let undo = (): Promise<void> => Promise.resolve();
  // A cluster of the same name differs only in its id, which a new disk and an unfinished upgrade do not have.
  const name = has('lost-disks') || has('upgrade') || random.chance(0.6) ? 'staging' : cluster.layout.cluster;

  const mistake = async (member: Member, foreign: Member['disk'] | undefined): Promise<void> => {
    const disk = foreign ?? (member.disk instanceof SimulatedDisk ? new SimulatedDisk() : cluster.newServer());
    const before = contentOf(disk);
    tell(`${member.name} starts on ${foreign ? `a store of the other cluster ${name}` : 'an empty store, cut off'}`);
    undo = async () => (member.process ? undefined : cluster.start(member));
    const mistaken = await cluster.startByMistake(member, disk, foreign === undefined).catch((error: unknown) => {
      if (!(error instanceof StoreOpenError && error.problem === 'OTHER_STORE')) throw error;
    });
    if (foreign && name === 'staging' && (mistaken || contentOf(disk) !== before))
      throw new InvariantBroken(1, `${member.name} has opened another cluster's store`);
    await time.sleep(random.between(500, 4_000));
    const service = mistaken?.process?.node.service;
    // With the same name, a node can know of the mistake only once it has met a peer.
    if (service && !foreign) {
      const asked = Promise.all([
        Promise.resolve(service.keyValues.get('default', 'foreign', OPTIONS)).catch((error: unknown) => error),
        service.status.health(),
      ]);
      // Another fault may restart the node meanwhile.
      const [response, health] = (await Promise.race([asked, time.sleep(OPTIONS.timeoutMs)])) ?? [];
      // An empty store that was added online waits for the older stores in another state.
      const states = ['empty-alone', ...(has('layout-changes') ? ['joining'] : [])];
      if (health && !(response instanceof MeridianError && states.includes(health.state)))
        throw new InvariantBroken(1, `${member.name} is ${health.state} on a wrong store`);
    }
    if (!isOver) await undo();
  };

  return {
    async run() {
      const names = workloads
        .flatMap(({ namespaces }) => namespaces.map((one) => one.name))
        .filter((one) => one !== 'default');
      const disks = await disksOfOtherCluster({ ...cluster.layout, cluster: name }, time, random.fork(), names);
      while (!isOver) {
        const member = random.pick(cluster.members);
        const isKnown = name === 'staging' || cluster.members.every(({ disk }) => disk.durableNote('cluster-id'));
        if (member.process && isKnown) await mistake(member, random.chance(0.7) ? disks.get(member.name) : undefined);
        await time.sleep(random.between(500, 3_000));
      }
    },
    stop() {
      isOver = true;
      return undo();
    },
    finish() {
      const reached = cluster.members.find(({ disk }) =>
        [...disk.durableKeys()].some((key) => key.endsWith('\0foreign')),
      );
      return reached
        ? Promise.reject(new InvariantBroken(1, `${reached.name} has a key of another cluster`))
        : Promise.resolve();
    },
  };
}
