# JSON that Meridian stores or sends, and whose property names come from TypeScript. Earlier releases wrote these texts and still read
# them, so never change a name here. Only add fields. `parsedIn` is relative to `packages`, and `note` names a store's metadata entry.

fixtures:
  # The metadata of a store.
  losses:
    parsedIn: [server/src/node/store/losses/losses.ts]
    note: losses
    json: '[{"stores":["eu-1","us-1"],"namespaces":["shop.1"],"mark":900,"placedBy":4,"shutOut":["us-1.a"],"isRollback":true}]'
  accusations:
    parsedIn: [server/src/node/store/losses/accusations.ts]
    note: accusations
    json: '[{"accuser":"us-1.a","accused":"eu-1.a","keys":50,"samples":[7,9]}]'
  own-writes:
    parsedIn: [server/src/node/store/bootstrap/own-writes.ts]
    note: own-writes
    json: '{"rollback":"proven","held":[["us-1.a",7]]}'
  own-writes-suspected:
    note: own-writes
    json: '{"rollback":"suspected","held":[]}'
  source-claims:
    parsedIn: [server/src/node/store/bootstrap/source-claims.ts]
    note: source-claims
    json: '{"eu-1.a":[["us-1.a",7]]}'
  last-layout:
    parsedIn: [server/src/node/store/metadata/last-layout-entry.ts]
    note: last-layout
    json: '[{"name":"us","stores":[{"name":"us-1","region":"us","capacity":2,"correction":1.5,"joined":2,"zone":"a"}],"formerStores":[{"name":"us-2","region":"us","capacity":1,"left":2}],"latitude":1,"longitude":2,"nodes":[{"name":"us-1","region":"us","store":"us-1","http":"a:1","peer":"a:2"}]}]'
  removed:
    parsedIn: [server/src/node/store/metadata/removed-summaries.ts]
    note: removed/shop.1
    json: '{"upTo":9,"seen":[["us-1.a",7]],"expiredUpToMs":1000,"unshownAtMs":2000,"scope":["tag",[["us-1.a","#8"]]]}'
  chunks:
    parsedIn: [server/src/node/store/chunks/saved-chunks.ts]
    note: namespace-chunks
    json: '{"id":"shop.1","rules":"1f","holders":[["us-1","eu-1"]],"chunks":[["shop.1\u0000m",3,40,1,5000,1000,0,[[0,"ff"]]]]}'
  protocol:
    parsedIn: [server/src/node/cluster/upgrade.ts, server/src/adapters/leveldb/corruption/salvage.ts]
    note: protocol
    json: '{"madeBy":14,"needed":16,"neededByAll":15}'
  protocol-of-new-store:
    note: protocol
    json: '{"madeBy":20,"needed":20,"neededByAll":20}'
  salvage:
    parsedIn: [server/src/ports/store.ts]
    note: salvage
    json: '{"stage":"filling","files":["000007.ldb"],"lost":[{"from":"shop.1\u0000a","to":"shop.1\u0000m"}],"formerIds":["us-1.a"]}'
  salvage-stages:
    json: '["salvaged","filling","filled"]'
  shared-leases:
    parsedIn: [server/src/node/strong/registers/leases/shared-grants.ts]
    note: shared-leases
    json: '[{"namespace":"shop.1","reader":"eu-1.b","scope":["eu-1"],"number":"n1","renewals":1,"isEnding":true}]'
  backup-segments:
    parsedIn: [server/src/node/backup/own-segments.ts]
    note: backup-segments
    json: '[{"target":"nightly","copy":2,"upTo":9,"atMs":1000,"isEnd":true,"beganAt":5,"landmarks":[6,8]}]'

  # The catalog.
  resident-namespace:
    json: |
      {"generation":1,"isDropped":false,"mode":"eventual","conflict":"siblings","placement":{"eu":1},"defaultTtlSeconds":null,
       "ledgerKeepSeconds":604800,"residency":["eu","ch"],"residencyChangedAtMs":1000}
  redis-databases:
    json: |
      {"generation":1,"isDropped":false,"mode":"eventual","conflict":"siblings","placement":"all","defaultTtlSeconds":null,
       "ledgerKeepSeconds":604800,"databaseOf":null,"databases":{"ownerId":"shop-2.1","numbers":[1,3]}}
  redis-database:
    json: |
      {"generation":1,"isDropped":false,"mode":"eventual","conflict":"siblings","placement":"all","defaultTtlSeconds":null,
       "ledgerKeepSeconds":604800,"databaseOf":"shop.1"}
  namespace:
    parsedIn:
      - server/src/node/store/catalog/stored-definition.ts
      - server/src/node/store/catalog/known-definitions.ts
      - server/src/node/store/identity/lost-definitions.ts
      - server/src/node/namespaces/definition-registers.ts
      - server/src/node/layout/stranded-namespaces.ts
      - server/src/restore/merge/merged-rows.ts
    json: >-
      {"generation":2,"isDropped":false,"lastGeneration":3,"mode":"strong","conflict":"lww","placement":{"eu":2},"movingFrom":"all",
      "partitionBy":"tag","defaultTtlSeconds":60,"ledgerKeepSeconds":3600,"quotaBytes":4096,"localReads":"home",
      "keepDeletedSeconds":90,"atomicOnly":true,"versionBase":900,"formerIds":["cart.1"],
      "kept":[{"generation":1,"droppedAtMs":1000,"keptUntilMs":2000,"isFilling":true,"mode":"eventual","conflict":"siblings",
      "placement":{"eu":2},"movingFrom":"all","partitionBy":"namespace","defaultTtlSeconds":60,"ledgerKeepSeconds":3600,
      "quotaBytes":4096,"localReads":["eu"],"keepDeletedSeconds":90,"atomicOnly":true,"versionBase":900,"formerIds":["cart.1"]}]}
  layout:
    parsedIn: [server/src/node/layout/former-cluster.ts]
    json: >-
      {"version":7,"phase":"stable","lossesAcceptedBelow":900,"clusterId":"c1","wantsBalancedVoters":true,
      "regions":[{"name":"eu","stores":[{"name":"eu-1","region":"eu","capacity":2,"correction":1.5,"joined":3,"zone":"a"}],
      "formerStores":[{"name":"eu-0","region":"eu","capacity":2,"correction":1.5,"joined":1,"zone":"a","left":3}],"nonVoters":["eu-1"]}],
      "retired":[{"store":"us-1","since":5,"ids":["us-1.a"],"retiredAtMs":1000,"returnedAs":"us-1.b"}],
      "running":{"epoch":4,"phase":"copying","since":3,"isPaused":true,"isCancelled":true,"reason":"full",
      "planned":{"keys":10,"bytes":200},"placements":{"before":{"shop.1":"all"},"after":{"shop.1":{"eu":1}}},"before":[],
      "after":[{"name":"eu","stores":[{"name":"eu-1","region":"eu","capacity":2,"correction":1.5,"joined":3,"zone":"a"}],
      "formerStores":[{"name":"eu-0","region":"eu","capacity":2,"correction":1.5,"joined":1,"zone":"a","left":3}],"nonVoters":["eu-1"],
      "latitude":50,"longitude":8,"nodes":[{"name":"eu-1","region":"eu","store":"eu-1","http":"eu-1:7000","peer":"eu-1:7001"}]}]}}
  layout-phases:
    json: '["stable","announced","copying","both","rewriting","switched","cleaning"]'
  access:
    json: >-
      {"tokens":[{"id":"t1","name":"app","sha256":"ab12","roles":["shopper"],"expiresAtMs":1000}],
      "roles":[{"name":"shopper","grants":[{"verbs":["read","write","delete","list","monitor","admin"],"namespace":"shop","prefix":"cart:"}]}],
      "revoked":["t0"]}

  # Backups and exports.
  backup-marker:
    parsedIn: [server/src/serve/open-backup-target.ts]
    json: '{"format":1,"cluster":"shop","store":"us-1.a","isEncrypted":true}'
  backup-settings:
    parsedIn: [server/src/node/backup/copy-sidecars.ts]
    json: '{"publicKey":"age1key","region":"eu"}'
  excluding-backup-settings:
    json: '{"publicKey":"k","region":"eu","exclusions":["shop.1@9"]}'
  backup-summary:
    parsedIn: [server/src/node/backup/segment-summary.ts]
    json: >-
      {"isBootstrapped":true,"start":{"id":"us-1.a","sequence":5,"atMs":1000},"claims":{"us-1.a":7},
      "removed":{"shop.1":{"seen":[["us-1.a",6]],"coversDeletes":true,"round":9,"isOwn":true,"latest":{"aboveRound":3,"keys":[77]}}},
      "losses":[{"stores":["eu-1","us-1"],"namespaces":["shop.1"],"mark":900}]}
  export-row:
    parsedIn: [server/src/cli/transfer/row.ts]
    json: '{"key":"logo","value":"AAE=","encoding":"base64","contentType":"image/png","expiresAt":"2030-01-02T03:04:05.000Z"}'
  export-row-without-expiry:
    json: '{"key":"cart","value":[1],"ttl":null}'

  # Storage engines.
  engine-head:
    parsedIn: [server/src/adapters/leveldb/stored-form.ts]
    json: '{"format":10,"id":"us-1.a","sequence":9,"logNumber":3,"logSalt":77,"logBytes":4096,"isSound":true}'
  engine-position:
    json: '{"cursor":7,"applied":6,"isFilled":true}'
  engine-origin:
    json: '{"mark":"m1","lastWrite":"w1","formerBirth":"b1","birth":"b2"}'
  log-entry:
    parsedIn: [server/src/adapters/leveldb/log/log-entry.ts]
    json: '{"id":"us-1.a","positions":[["eu-1.b",{"cursor":7,"applied":6,"isFilled":true}]],"forgotten":["eu-1.a"],"notes":[["a","b"]]}'
  corruption-report:
    parsedIn: [server/src/adapters/leveldb/corruption/corrupt-file.ts]
    json: '[{"name":"000007.ldb","blocks":[{"first":"ra","last":"rm"}]}]'
  postgres-presence:
    parsedIn: [server/src/adapters/postgres/presence.ts]
    json: '{"cluster":"shop","node":"us-1","fingerprint":"f1","database":"42 db:5432/main meridian","atMs":600000}'
  legacy-fields:
    parsedIn: [core/src/record/legacy/field-map.ts]
    json: '{"values":[["stock","5",0,1,1000]],"counts":[["stock","2",0,2,2000]],"seen":[["us-1.a",2]]}'

  # Files of commands, and messages.
  import-bookmark:
    parsedIn: [server/src/cli/transfer/servers/checkpoint-file.ts]
    json: '{"place":"17","written":40}'
  demo-control:
    parsedIn: [server/src/cli/demo/control.ts]
    json: '{"port":7099,"token":"t1","basePort":7000}'
  wan-change:
    parsedIn: [server/src/adapters/wan/wan-transport.ts]
    json: '{"heal":true,"split":[["eu","us"]],"oneWay":true,"cut":[["eu","ap"]],"rtt":{"eu|us":120},"mbit":{"eu|us":10},"loss":0.5}'

# The other files that parse JSON, by the reason why they need no fixture.
exempt:
  arrays without property names:
    - server/src/adapters/postgres/state-row.ts
    - server/src/node/backup/writer-watch.ts
    - server/src/node/gc/row-retention.ts
    - server/src/node/store/chunks/saved-sizes.ts
    - server/src/node/store/losses/missed-deletes.ts
    - server/src/node/store/metadata/backup-holds.ts
    - server/src/node/store/metadata/expiry-promise-entry.ts
    - server/src/node/strong/registers/leases/durable-grant-list.ts
  names that users choose:
    - core/src/base/json/lists.ts
    - core/src/record/values/collection-text.ts
    - core/src/record/values/json-members.ts
    - core/src/record/values/member-table.ts
    - core/src/record/values/merge-json.ts
    - core/src/record/values/paths.ts
    - server/src/cli/backup/unrepaired-report.ts
    - server/src/cli/keys/get.ts
    - server/src/cli/keys/put.ts
    - server/src/cli/transfer/formats/cells.ts
    - server/src/cli/transfer/servers/items.ts
    - server/src/restore/compare/compare-reads.ts
  names of the HTTP API, such as the figures of an error:
    - server/src/cli/input/json-object.ts
    - server/src/cli/transfer/send-singly.ts
    - server/src/cli/transfer/value-texts.ts
    - server/src/http/json/reader.ts
    - server/src/node/cluster/responses.ts
  formats of other programs:
    - server/src/adapters/backup/aws-credentials.ts
    - server/src/adapters/jwt/issuer-keys.ts
    - server/src/adapters/tls/client-certificate.ts
    - server/src/cli/postgres/postgres-programs.ts
    - server/src/cli/transfer/servers/etcd-source.ts
    - server/src/main.ts
  read only by the process that wrote it:
    - server/src/adapters/postgres/server-setup-monitor.ts
    - server/src/cli/transfer/staged-rows.ts
    - server/src/observability/log.ts
    - server/src/restore/merge/row-table.ts
