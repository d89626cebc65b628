# The imports that the manual shows, with their values and the types of their signatures.
"@meridian/client": &index [
  AcceptedLoss, AnswerHead, BackupStatus, BatchOperation, BatchResult, BusyKey, ChangePage, ClientCertificate, ClientOptions,
  ClusterOptions, CreateOptions, CreateValueOptions, DeleteEvent, DeleteOptions, DeletePrefixOptions, Deleted,
  Dispute, Doubt, DropPreview, DroppedNamespace, EditOptions, Entry, ErasureStatus, ErrorCode, FailedOperation,
  FieldIncrementOptions, FieldSteps, FieldSums, Figures, Finding, Grant, Health, HealthAnswer, HeldLock, Hop,
  IncrementOptions, KeyEvent, KeyInspection, LayoutChange, LayoutInfo, LayoutNode, LayoutPlan, LayoutStore,
  LedgerItem, Level, ListAllRange, ListPage, ListRange, ListedKey, LockOptions, LoneStart, MachineFigures,
  MergeOptions, MeridianClient, MeridianRequestError, MeridianUnreachableError, MetricsSummary, Mirror, MirrorOptions,
  NamespaceInfo, NamespaceSettings, NewToken, NodeHistory, NodeStatus, OperationConditions, Overruled, PlannedSize,
  PutEvent, PutOptions, RawValue, ReadEntry, ReadOptions, Receipt, RegionRings, RegionStatus, ReplicateAnswer,
  RequestOptions, RestoreCounts, RestoredAccess, RestoredRecord, RetryAdvice, RingAnswer, RoleInfo, Schema,
  SiblingSeen, SlowRequest, Standing, StartedRefill, StoreBalance, SyncAnswer, Token, TokenInfo, TransactOptions, Transacted,
  Transaction, TransactionIncrementOptions, TransactionMergeOptions, TransactionOperation, TransactionOptions,
  TransactionPutOptions, TransactionResult, UpdateOptions, Updated, UpgradeStatus, ValueHead, ValueSeen, WanChange,
  WanStatus, WantedLayout, Watch, WatchEvent, WatchOptions, Watched, WithSchema, WriteConditions, WriteOptions, Written
  ]
meridian/client: *index
"@meridian/client/client": [
  ClientOptions, ClusterOptions, CreateOptions, CreateValueOptions, DeleteOptions, DeletePrefixOptions, EditOptions,
  FieldIncrementOptions, IncrementOptions, MergeOptions, MeridianClient, PutOptions, ReadOptions, RequestOptions,
  UpdateOptions, WithSchema, WriteOptions
  ]
"@meridian/client/exact-json": [parseExact]
meridian/testing: [startCluster]
meridian/client/exact-json: [parseExact]
