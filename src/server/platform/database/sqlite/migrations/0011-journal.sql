-- The events of commits, until the journal has numbered them: docs/internals/formats/journal-local.md.
CREATE TABLE log_batch (
  id   INTEGER PRIMARY KEY,
  data BLOB NOT NULL,
  mac  BLOB NOT NULL
) STRICT;

-- The conversion of the journal takes these events from here (server/convert/journal.ts).
INSERT INTO log_batch SELECT seq, CAST(envelope || x'0a' || body AS BLOB), mac FROM outbox;
DROP TABLE outbox;
