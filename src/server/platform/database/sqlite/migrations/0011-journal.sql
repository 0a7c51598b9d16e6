-- The events of commits, until the journal has numbered them: docs/internals/formats/journal-local.md.
CREATE TABLE log_batch (
  id   INTEGER PRIMARY KEY,
  data BLOB NOT NULL,
  mac  BLOB NOT NULL
) STRICT;

DROP TABLE outbox;
