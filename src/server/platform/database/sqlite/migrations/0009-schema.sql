-- docs/internals/formats/store.md describes each column.

-- This is the layout of schema 15. An older database gets it by a copy: ../rebuild.ts.
-- The padding must come before the content: ../padding.ts.
CREATE TABLE row (
  tbl     TEXT    NOT NULL,
  id      TEXT    NOT NULL,
  version INTEGER NOT NULL,
  mac     BLOB    NOT NULL,
  padding BLOB    NOT NULL DEFAULT x'',
  content BLOB    NOT NULL,
  UNIQUE (tbl, id)
) STRICT;

-- Events that the journal may not hold yet, in the order of their commits.
CREATE TABLE outbox (
  seq      INTEGER PRIMARY KEY,
  event_id TEXT NOT NULL UNIQUE,
  envelope BLOB NOT NULL,
  body     BLOB NOT NULL,
  mac      BLOB NOT NULL
) STRICT;

-- The change feed: n counts the rows of one commit, version is 0 for a deletion.
CREATE TABLE change (
  position INTEGER NOT NULL,
  n        INTEGER NOT NULL,
  tbl      TEXT    NOT NULL,
  id       TEXT    NOT NULL,
  version  INTEGER NOT NULL,
  PRIMARY KEY (position, n)
) STRICT, WITHOUT ROWID;

CREATE TABLE meta (
  name  TEXT    NOT NULL PRIMARY KEY,
  value INTEGER NOT NULL
) STRICT, WITHOUT ROWID;

-- position: the last commit's position. pruned: the position after which the change feed begins.
INSERT INTO meta (name, value) VALUES ('position', 0), ('pruned', 0);

-- The values of row.tbl in this schema. A later table gets a migration of its own from `npm run generate`.
-- access-key, account, alias, alias-by-key, approved-action, attachment-slot, backed-up-pool, backup,
-- backup-progress, bucket, bucket-by-account, console-key, content-claim, content-provider, custodian-rules,
-- declaration, domain, ended-seal, export-receipt, external-key, external-key-store, grant, grant-by-grantee,
-- grant-by-retirer, hsm-address, hsm-backup, hsm-cluster, hsm-limit, iam, iam-name, import-key, job, journal-segment,
-- key, key-store, key-store-limit, last-usage, leader, legal-order, lineage, log-tile, log-tree, material, node,
-- node-host, object, object-version, order-disclosed, order-item, order-notice, public-access-block, root-recipient,
-- row-states, s3-root, setting, shared-settings, snapshot, snapshot-block, snapshot-share, store-credential,
-- unsaved-key, unused-content, upload, upload-part, volume, volume-capture, volume-defaults, volume-device,
-- volume-request, xks-credential, xks-proxy.
