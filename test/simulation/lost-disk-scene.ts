import { REGISTER } from '@meridian/core/wire/calls';
import { CHANGES, REQUEST } from '@meridian/core/wire/messages';
import { codeOf, onCluster, optionsOf, THREE_REGIONS } from '../../packages/server/src/node/cluster.testing.ts';

const [LOST, WITNESS, RIVAL] = ['us-1', 'eu-1', 'ap-1'];
const LOCKS = { in: 'locks', level: 'strong' } as const;

/**
 * A fault that is too rare at random. A value is chosen by a disk that is then lost, and by a witness that never learns so. The third
 * replica has promised a higher ballot, and fills the new disk first. The seed says how many seconds later the witness does.
 */
export async function runSeed(seed: number): Promise<{ readonly failure: { readonly message: string } | undefined }> {
  let found: readonly string[] = [];
  await onCluster(THREE_REGIONS, async (cluster) => {
    await cluster.node(LOST).service.namespaces.put(LOCKS.in, { mode: 'strong' }, optionsOf({ level: 'quorum' }));
    await cluster.settle();

    let isAnswered = false;
    let mayWitnessFill = false;
    cluster.passes = (from, to, message) => {
      if (message[0] === CHANGES) return isAnswered && to === LOST && (from === RIVAL || mayWitnessFill);
      const isConsensus = message[0] === REQUEST && message[4][0] === REGISTER;
      return !isConsensus || (!isAnswered && from === LOST && to === WITNESS);
    };
    await cluster.put(LOST, 'key', 'chosen', LOCKS);
    isAnswered = true;
    cluster.wipe(LOST);
    await codeOf(cluster.put(RIVAL, 'key', 'never accepted', LOCKS));

    await cluster.start(LOST);
    await cluster.time.sleep(1_000 * seed);
    mayWitnessFill = true;
    while (!cluster.node(LOST).figures().isFilled) await cluster.time.sleep(50);
    cluster.crash(WITNESS);
    cluster.passes = () => true;
    await cluster.settle();
    found = await cluster.get(RIVAL, 'key', LOCKS);
  });
  const message = `invariant 1: a value that was chosen reads as [${found.join()}] after the loss of a disk`;
  return { failure: found.join() === 'chosen' ? undefined : { message } };
}
