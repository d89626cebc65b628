import { expect, it } from 'vitest';
import { parseBackupTargets } from './backup-section.ts';

const NIGHTLY = { name: 'nightly', url: 's3://backups/shop' };
const complain = (at: string, problem: string) => new Error(`${at}: ${problem}`);
const read = (...targets: Parameters<typeof parseBackupTargets>[0]) =>
  parseBackupTargets(targets, ['eu'], '/etc/meridian', complain);

it('fills in the defaults of a target for backups', () => {
  const [target] = read({ ...NIGHTLY, credentialsFile: 'aws' });
  expect(target).toEqual({
    ...NIGHTLY,
    credentialsFile: '/etc/meridian/aws',
    keepMs: 35 * 86_400_000,
    everyMs: 10_000,
  });
});

it('encrypts every target if one has a key', () => {
  const targets = read(NIGHTLY, ...['a', 'b'].map((name) => ({ name, url: `/${name}`, publicKey: `age1${name}` })));
  expect(targets.map(({ publicKey }) => publicKey)).toEqual(['age1a', 'age1a', 'age1b']);
});

it.each(['35', '0s', '500ms', '5 days'])('rejects the time %j, and names its field', (time) => {
  for (const field of ['keep', 'every'])
    expect(() => read({ ...NIGHTLY, [field]: time })).toThrow(`backup.targets[0].${field}: expected a time`);
});

it.each(['file:///backups', '/backups', 's3://backups'])('takes the place %s', (url) => {
  expect(read({ ...NIGHTLY, url })).toHaveLength(1);
});

it.each(['file://backups', './backups', 'ftp://host/backups', 's3://key:secret@backups/shop'])(
  'rejects the place %s, and does not repeat it',
  (url) => {
    expect(() => read({ ...NIGHTLY, url })).toThrow(
      /^backup\.targets\[0]\.url: expected file:\/\/\/backups or s3:\/\/bucket\/prefix, without credentials$/,
    );
  },
);

it('rejects an unknown region, and a name that comes twice', () => {
  expect(() => read(NIGHTLY, { ...NIGHTLY, name: 'eu', region: 'us' })).toThrow(
    'backup.targets[1].region: there is no region us',
  );
  expect(() => read(NIGHTLY, NIGHTLY)).toThrow('backup.targets[1].name: another target is called nightly');
});
