import { randomBytes } from 'node:crypto';
import { Decrypter, generateHybridIdentity, generateX25519Identity, identityToRecipient } from 'age-encryption';
import { describe, expect, it } from 'vitest';
import { SimulatedTarget } from '../../../../../test/simulation/ports/simulated-target.ts';
import { CodedBackup } from './coded-backup.ts';

const identity = await generateX25519Identity();
const publicKey = await identityToRecipient(identity);
const CHUNK = 64 * 1024;

/** Encodes random bytes, which do not get shorter when they are compressed. */
async function written(length: number) {
  const bytes = randomBytes(length);
  return { bytes, stored: await new CodedBackup(new SimulatedTarget(), { publicKey }).encode(bytes) };
}

const read = (stored: Uint8Array, ...identities: string[]) =>
  new CodedBackup(new SimulatedTarget(), { identities }).decode('a', stored);

describe('a coded segment', () => {
  it('can be encrypted for a post-quantum key', async () => {
    const [hybrid, bytes] = [await generateHybridIdentity(), randomBytes(100)];
    const backup = new CodedBackup(new SimulatedTarget(), { publicKey: await identityToRecipient(hybrid) });
    expect(Buffer.compare(await read(await backup.encode(bytes), hybrid), bytes)).toBe(0);
  });

  it.each([0, 1, CHUNK - 100, CHUNK, 3 * CHUNK])('of %i bytes is read as it was written', async (length) => {
    const { stored, bytes } = await written(length);
    expect(Buffer.compare(await read(stored, identity), bytes)).toBe(0);
  });

  it('does not show what is in it', async () => {
    const { bytes, stored } = await written(CHUNK);
    for (let at = 0; at < CHUNK; at += 1000) {
      expect(Buffer.from(stored).includes(bytes.subarray(at, at + 16))).toBe(false);
    }
  });

  it('shares its header with a limited number of others, and any reader of age opens each of them alone', {
    tags: 'ci',
  }, async () => {
    const writer = new CodedBackup(new SimulatedTarget(), { publicKey });
    const all: Buffer[] = [];
    for (let at = 0; at < 362; at++) all.push(Buffer.from(await writer.encode(Buffer.from('the same'))));
    const distinct = (part: (stored: Buffer) => Buffer) => new Set(all.map((one) => part(one).toString('hex'))).size;
    expect(distinct((stored) => stored.subarray(0, stored.indexOf('\n---')))).toBe(2);
    expect(distinct((stored) => stored.subarray(-24))).toBe(all.length);
    const [reader, decrypter] = [new CodedBackup(new SimulatedTarget(), { identities: [identity] }), new Decrypter()];
    decrypter.addIdentity(identity);
    for (const at of [0, 1, 361, 2]) {
      expect(Buffer.from(await reader.decode('a', all[at] as Buffer)).toString()).toBe('the same');
      expect((await decrypter.decrypt(all[at] as Buffer)).length).toBeGreaterThan(0);
    }
  });

  it('is read after one that another writer has made', async () => {
    const reader = new CodedBackup(new SimulatedTarget(), { identities: [identity] });
    for (const { stored, bytes } of [await written(10), await written(10)])
      expect(Buffer.compare(await reader.decode('a', stored), bytes)).toBe(0);
  });

  it('needs the right key', async () => {
    const { stored } = await written(10);
    const other = await generateX25519Identity();
    await expect(read(stored)).rejects.toMatchObject({ problem: 'LOCKED' });
    await expect(read(stored, other)).rejects.toMatchObject({ problem: 'LOCKED' });
    expect(await read(stored, other, identity)).toHaveLength(10);
  });

  it('that was changed or cut off is corrupt, wherever that is', async () => {
    const { stored } = await written(2 * CHUNK);
    const changes = [30, 150, 220, 400, CHUNK + 300, stored.length - 1].map((at) => {
      const changed = Uint8Array.from(stored);
      changed[at] = (changed[at] as number) ^ 1;
      return changed;
    });
    const cuts = [20, 100, 216, 300, CHUNK + 16, 2 * CHUNK, stored.length - 1].map((at) => stored.subarray(0, at));
    for (const corrupt of [...changes, ...cuts]) {
      await expect(read(corrupt, identity)).rejects.toMatchObject({
        problem: expect.stringMatching(/DAMAGED|LOCKED/),
        message: expect.not.stringContaining(identity),
      });
    }
    await expect(read(Buffer.from('no backup'), identity)).rejects.toMatchObject({ problem: 'DAMAGED' });
  });

  it.each(['', 'age1wrong', 'ssh-ed25519 AAAA', `${publicKey}a`, identity])(
    'is not written for the key %j',
    (wrong) => {
      expect(() => new CodedBackup(new SimulatedTarget(), { publicKey: wrong })).toThrow(
        expect.objectContaining({ problem: 'INVALID', message: expect.not.stringContaining('AGE-SECRET') }),
      );
    },
  );
});
