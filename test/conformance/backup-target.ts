import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import type { BackupObject, BackupTarget } from '../../packages/server/src/ports/backup-target.ts';

export interface SharedTarget {
  /** Opens the same place again, like another node does. */
  connect(): Promise<BackupTarget>;
  dispose(): Promise<void>;
}

const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text);

export async function listed(target: BackupTarget, prefix = ''): Promise<readonly BackupObject[]> {
  const objects: BackupObject[] = [];
  for await (const object of target.list(prefix)) objects.push(object);
  return objects;
}

/** Tests the contract of the BackupTarget port (ports/backup-target.ts). */
export function describeBackupTarget(name: string, open: () => Promise<SharedTarget>): void {
  describe(`${name} as a target for backups`, () => {
    let shared: SharedTarget;
    let target: BackupTarget;
    let other: BackupTarget;
    let directory = 0;

    beforeAll(async () => {
      shared = await open();
      [target, other] = await Promise.all([shared.connect(), shared.connect()]);
    });
    afterAll(() => shared.dispose());
    beforeEach(() => {
      directory++;
    });

    const named = (object: string): string => `test-${directory}/${object}`;
    const read = async (object: string): Promise<Uint8Array> => Uint8Array.from(await other.read(object));

    it('returns the bytes that were written', async () => {
      const contents = [
        new Uint8Array(0),
        Uint8Array.from({ length: 256 }, (_, byte) => byte),
        // Above the size up to which SeaweedFS keeps an object in one piece.
        Uint8Array.from({ length: 5 * 1024 * 1024 + 1 }, (_, at) => at % 251),
      ];
      for (const [at, bytes] of contents.entries()) {
        await target.write(named(`deep/er/object_${at}.Z-9`), bytes);
        expect(Buffer.compare(await read(named(`deep/er/object_${at}.Z-9`)), bytes)).toBe(0);
      }
    });

    it('keeps the first object if its name is written again', async () => {
      await target.write(named('a'), bytesOf('first'));
      await target.write(named('a'), bytesOf('again'));
      await other.write(named('a'), bytesOf('another'));
      expect(await read(named('a'))).toEqual(bytesOf('first'));
    });

    it('keeps a whole object if several write it at once', async () => {
      const bytes = new Uint8Array(100_000).fill(7);
      await Promise.all([target, other, target, other].map((writer) => writer.write(named('a'), bytes)));
      expect(await read(named('a'))).toEqual(bytes);
      expect(await listed(target, named(''))).toEqual([{ name: named('a'), bytes: bytes.length }]);
    });

    it('lists names that begin with a prefix, in their order', async () => {
      const names = ['b', 'a/2', 'a-1/x', 'a.1', 'a/10', 'a0', 'B', 'ab/c/d'].map(named);
      for (const [at, object] of names.entries()) await target.write(object, new Uint8Array(at));
      const expected = names
        .map((object, bytes) => ({ name: object, bytes }))
        .sort((a, b) => (a.name < b.name ? -1 : 1));
      expect(await listed(other, named(''))).toEqual(expected);
      for (const prefix of ['a', 'a/', 'a/1', 'ab/c/d', 'ab/c/d/', 'c']) {
        const matching = expected.filter((object) => object.name.startsWith(named(prefix)));
        expect(await listed(other, named(prefix)), prefix).toEqual(matching);
      }
      expect(await listed(other)).toEqual(expect.arrayContaining(expected));
    });

    it('removes an object, also if it is not there', async () => {
      await target.write(named('a'), bytesOf('a'));
      await target.write(named('b'), bytesOf('b'));
      await other.remove(named('a'));
      await other.remove(named('a'));
      await expect(target.read(named('a'))).rejects.toMatchObject({ problem: 'NOT_FOUND' });
      expect(await Promise.all(['a', 'b', 'c/d'].map((object) => target.has(named(object))))).toEqual([
        false,
        true,
        false,
      ]);
      expect(await listed(target, named(''))).toEqual([{ name: named('b'), bytes: 1 }]);
    });

    it('rejects names that lead elsewhere', async () => {
      for (const object of [
        '',
        '/a',
        'a/',
        'a//b',
        '..',
        '../a',
        'a/../../b',
        './a',
        '.a',
        'a/.b',
        'a b',
        'a\\b',
        'é',
        'a?b',
      ])
        for (const call of [
          target.write(object, bytesOf('a')),
          target.read(object),
          target.has(object),
          target.remove(object),
        ])
          await expect(call, object).rejects.toMatchObject({ name: 'BackupTargetError', problem: 'INVALID' });
    });
  });
}
