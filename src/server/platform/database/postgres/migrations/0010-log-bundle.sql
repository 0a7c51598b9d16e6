-- The bundles of the log's tiles: docs/internals/formats/log-tree.md. They are not compressed, so that one tile can be read alone.
CREATE TABLE lockholm.log_bundle (
  name  text COLLATE "C" PRIMARY KEY,
  bytes bytea NOT NULL
);
ALTER TABLE lockholm.log_bundle ALTER bytes SET STORAGE EXTERNAL;
