import { KeyServer, newKey, ruleWith, sign } from '@meridian/server/adapters/jwt/issuer.testing';
import { startJwtVerifier } from '@meridian/server/adapters/jwt/jwt-verifier';
import { NO_TOKENS, SimulatedNode } from '@meridian/server/node/simulated-node.testing';
import { expect, it, onTestFinished } from 'vitest';
import { KeptLog } from '../conformance/transport-networks.ts';

it('rejects a JWT whose key was withdrawn while the machine slept', async () => {
  const key = await newKey('withdrawn');
  const issuer = new KeyServer(key);
  const rule = ruleWith({ url: await issuer.listen() });
  onTestFinished(() => issuer.close());
  const node = await SimulatedNode.start({
    accessRules: NO_TOKENS,
    prepare: ({ simulated }) => {
      simulated.jwtVerifierOf = (clock) => startJwtVerifier([rule], { clock, log: new KeptLog() });
    },
  });
  const { access } = await node.onCluster((cluster) => cluster.node('us-east-1'));
  onTestFinished(() => access.stop());
  const bearer = `Bearer ${await sign(key)}`;
  const isAccepted = async () => (await access.identify(bearer)).service !== undefined;
  expect(await isAccepted()).toBe(true);

  issuer.keys = [await newKey('next')];
  await node.onCluster(async (cluster) => {
    await cluster.simulated.suspendDuring(cluster.member('us-east-1'), () => cluster.time.sleep(3_600_000), 0);
    await cluster.time.sleep(600);
  });
  await expect.poll(isAccepted).toBe(false);
});
