/**
 * What a quiet node may hold, by class. All other collections and counts of its parts are taken for pending work, so a new part is checked
 * without being named anywhere. Add a field here only if something other than the end of a request bounds it.
 */
export const KEPT: Readonly<Record<string, string>> = {
  // What the node is made of.
  GroupCommit: '#listeners #rowListeners',
  KnownState: '#listeners',
  MeridianNode: '#tasks',
  SharedView: '#changeListeners #commitListeners',
  Sleeps: '#listeners #sleeps',

  // The layout, the namespaces and the store.
  Catalog: '*',
  ChunkList: '#chunks',
  CurrentPlacement: '*',
  LayoutConnections: '#leaving',
  Losses: '#known #open',
  PlacementTable: '*',
  ProposerIdentity: '#floors',
  Purge: '#planned',
  RemovedNotes: '#known',
  StoreChunks: '#former #namespaces',

  // An entry for each peer, store or namespace.
  AppliedSequences: '#unknown',
  BulkReceiver: '#quietTicks',
  BulkSender: '#endsAt #endsAtLastTick',
  Calls: '#executed #permits',
  CatalogMonitor: '#differing',
  CatchUp: '#backlogs',
  ClaimReports: '#reports',
  ClaimsOfLostStores: '#compared',
  ClusterClock: '#rough',
  DivertedWrites: '#last',
  GrantNote: '#durable #wanted',
  Grants: '#grants',
  Heartbeat: '#farewells',
  HeldLeases: '#readAtMs',
  KnownStores: '#learned',
  LayoutNews: '#toldAtMs',
  LinkOwner: '#behindSinceMs',
  Links: '#bulk #counts',
  MajorityChecks: '#checked',
  NamespaceQuotas: '#reported #told',
  Peer: 'applied problems slowLinks troubledLinks',
  PeerMessages: '#strangers',
  Peers: '*',
  PendingComparisons: '#comparedStates #lastStates #timeoutsMs',
  PromptFlags: '#watchedUntilMs',
  Refusals: '#remembered',
  RegularComparisons: '#seen',
  Relay: '#taken',
  SharedGrants: '#changesSeenAtMs #leasesSeenAtMs #pausedUntilMs',
  ShortStoreIds: '*',
  Standing: 'slowLinks',
  Status: '#lastHeld',
  StreamReceiver: '#origins',
  StreamSender: '#followers #served',
  ToldClaims: '*',
  UnansweredPings: '#sent',
  UnshownValues: '#looks',
  Views: '*',

  // Backups and watermarks, by their target or kind.
  AllStores: '#schedules',
  BackupMaintenance: '#missing #unseen',
  Backups: '#copies #renewals #scheduled #schedules',
  BackupSnapshots: '#led',
  DueCopies: '#due',
  StoredCuts: '#cuts',
  Watermarks: '#byKind',
  WriterWatch: '#avoided #ends #rivals #seen',

  // Caches, and what a node remembers of recent requests. A `BoundedMap` needs no entry here.
  BallotCache: '*',
  ChangeFeed: '#readers',
  ConfirmedKeys: '*',
  IntentResolver: '#pauses',
  PartialExpiries: '*',
  RecentValues: '*',
  RemovedKeys: '*',
  RemovedRegisters: '*',
  ReplacedRows: '*',
  ShownValues: '*',
  StatusCache: '*',
  StreamBases: '*',
  Tokens: '*',
  WaitingPages: '*',

  // Measurements and budgets.
  AdjustingBudget: '#leftMs',
  BackgroundScan: '#left',
  CommitTimes: '#checkpoints',
  DatabaseTransactionQueue: '#expected',
  Demand: '*',
  Doubt: '#strikes',
  KeptRows: '#samples',
  LinkMonitor: '#roundTripsMs',
  Namespaces: '#nonAtomic',
  SlowRequests: '#kept',
  WaitingRows: '*',
  WritePermits: '#samplesMs',
};

export function isKept(type: string, field: string): boolean {
  return KEPT[type] === '*' || KEPT[type]?.split(' ').includes(field) === true;
}
