-- The sums of what rows charge: docs/internals/formats/store.md. The next start fills it, and writes the table ledger-count.
CREATE TABLE ledger (
  account           TEXT NOT NULL,
  bucket            TEXT NOT NULL,
  tbl               TEXT NOT NULL,
  row_count         REAL NOT NULL,
  row_bytes         REAL NOT NULL,
  content_bytes     REAL NOT NULL,
  provisioned_bytes REAL NOT NULL,
  processes         REAL NOT NULL,
  PRIMARY KEY (account, bucket, tbl)
) STRICT, WITHOUT ROWID;
