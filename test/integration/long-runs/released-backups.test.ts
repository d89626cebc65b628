// @module-tag release/upgrades

import { embeddedEngineOf, NEWEST, RELEASES } from '../../released/releases.ts';
import { itRestoresBackupsOf } from '../released-backups.testing.ts';

// Backups came in the same release as LevelDB.
itRestoresBackupsOf(RELEASES.filter((release) => release !== NEWEST && embeddedEngineOf(release) === 'leveldb'));
