-- The id of the last restore into this database. Until a node has completed it, no other node starts.
CREATE TABLE lockholm.restore (
  only_row boolean PRIMARY KEY DEFAULT true CHECK (only_row),
  id       text NOT NULL
);
