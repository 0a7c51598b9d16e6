-- Existing rows have no MAC and will be refused. A clean shutdown leaves the outbox empty.
ALTER TABLE outbox ADD COLUMN mac BLOB NOT NULL DEFAULT x'';
