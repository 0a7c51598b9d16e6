-- The last restore into this database. Until a node has completed it, the others wait.
CREATE TABLE lockholm.restore (
  only_row    boolean PRIMARY KEY DEFAULT true CHECK (only_row),
  id          text    NOT NULL,
  is_complete boolean NOT NULL
);
