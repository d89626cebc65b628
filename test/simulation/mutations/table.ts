import { ABSENT_STORE_MUTATIONS } from './absent-stores.ts';
import { APPLICATION_MUTATIONS } from './applications.ts';
import { BACKUP_MUTATIONS } from './backups.ts';
import { BURST_MUTATIONS } from './bursts.ts';
import { CLIENT_MUTATIONS } from './client.ts';
import { COMMIT_ID_MUTATIONS } from './commit-ids.ts';
import { COUNTER_MUTATIONS } from './counters.ts';
import { DATABASE_MUTATIONS } from './databases.ts';
import { HOME_MUTATIONS } from './home-reads.ts';
import { HOT_KEY_MUTATIONS } from './hot-keys.ts';
import { INCOMPLETE_STORE_MUTATIONS } from './incomplete-stores.ts';
import { LAW_MUTATIONS } from './laws.ts';
import { LAYOUT_MUTATIONS } from './layout.ts';
import { LEASE_MUTATIONS } from './leases.ts';
import { LEFTOVER_MUTATIONS } from './leftovers.ts';
import { LINK_MUTATIONS } from './links.ts';
import { LOSS_MUTATIONS } from './losses.ts';
import { LOST_ROW_MUTATIONS } from './lost-rows.ts';
import { MALFORMED_CALL_MUTATIONS } from './malformed-calls.ts';
import { MISTAKE_MUTATIONS } from './mistakes.ts';
import { MIXED_MUTATIONS } from './mixed.ts';
import type { Mutation } from './mutation.ts';
import { OFFER_MUTATIONS } from './offers.ts';
import { OLD_COPY_MUTATIONS } from './old-copies.ts';
import { GUESS_MUTATIONS } from './optimistic-reads.ts';
import { RIGHTS_MUTATIONS } from './permissions.ts';
import { PROMOTION_MUTATIONS } from './promotions.ts';
import { READINESS_MUTATIONS } from './readiness.ts';
import { REGION_MUTATIONS } from './region.ts';
import { REGISTER_MUTATIONS } from './registers.ts';
import { REPLACED_RECORD_MUTATIONS } from './replaced-records.ts';
import { REPLICATION_MUTATIONS } from './replication.ts';
import { RETRY_MUTATIONS } from './retries.ts';
import { SESSION_MUTATIONS } from './sessions.ts';
import { SETTING_MUTATIONS } from './settings.ts';
import { SHARING_MUTATIONS } from './sharing.ts';
import { SLEEP_MUTATIONS } from './sleeps.ts';
import { SLOW_BACKUP_MUTATIONS } from './slow-backups.ts';
import { SLOW_PART_MUTATIONS } from './slow-parts.ts';
import { SMALL_RECORD_MUTATIONS } from './small-records.ts';
import { STEP_MUTATIONS } from './steps.ts';
import { TRANSACTION_MUTATIONS } from './transactions.ts';
import { UNSEEN_DELETE_MUTATIONS } from './unseen-deletes.ts';
import { VOTER_MUTATIONS } from './voters.ts';
import { WATCH_MUTATIONS } from './watch.ts';

export const MUTATIONS: Readonly<Record<string, Mutation>> = {
  ...BACKUP_MUTATIONS,
  ...SLOW_BACKUP_MUTATIONS,
  ...SHARING_MUTATIONS,
  ...PROMOTION_MUTATIONS,
  ...MIXED_MUTATIONS,
  ...LAW_MUTATIONS,
  ...WATCH_MUTATIONS,
  ...ABSENT_STORE_MUTATIONS,
  ...TRANSACTION_MUTATIONS,
  ...GUESS_MUTATIONS,
  ...RIGHTS_MUTATIONS,
  ...STEP_MUTATIONS,
  ...READINESS_MUTATIONS,
  ...INCOMPLETE_STORE_MUTATIONS,
  ...REGION_MUTATIONS,
  ...DATABASE_MUTATIONS,
  ...APPLICATION_MUTATIONS,
  ...SLOW_PART_MUTATIONS,
  ...COUNTER_MUTATIONS,
  ...LEASE_MUTATIONS,
  ...HOME_MUTATIONS,
  ...LAYOUT_MUTATIONS,
  ...OLD_COPY_MUTATIONS,
  ...MISTAKE_MUTATIONS,
  ...LOSS_MUTATIONS,
  ...LOST_ROW_MUTATIONS,
  ...REPLACED_RECORD_MUTATIONS,
  ...REGISTER_MUTATIONS,
  ...REPLICATION_MUTATIONS,
  ...SMALL_RECORD_MUTATIONS,
  ...LINK_MUTATIONS,
  ...RETRY_MUTATIONS,
  ...CLIENT_MUTATIONS,
  ...COMMIT_ID_MUTATIONS,
  ...OFFER_MUTATIONS,
  ...HOT_KEY_MUTATIONS,
  ...BURST_MUTATIONS,
  ...SESSION_MUTATIONS,
  ...SETTING_MUTATIONS,
  ...SLEEP_MUTATIONS,
  ...LEFTOVER_MUTATIONS,
  ...VOTER_MUTATIONS,
  ...UNSEEN_DELETE_MUTATIONS,
  ...MALFORMED_CALL_MUTATIONS,
};
