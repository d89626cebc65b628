// @module-tag release/upgrades

import { embeddedEngineOf, OLDER_RELEASES } from '../../released/releases.ts';
import { itRestoresBackupsOf } from '../released-backups.testing.ts';

// Backups came in the same release as LevelDB.
itRestoresBackupsOf(OLDER_RELEASES.filter((release) => embeddedEngineOf(release) === 'leveldb'));
