-- The archives of legal orders, in pieces. They are encrypted to the authority, and the order's row has their hash.
CREATE TABLE lockholm.order_archive (
  order_id text COLLATE "C" NOT NULL,
  attempt integer NOT NULL,
  start bigint NOT NULL,
  bytes bytea NOT NULL,
  PRIMARY KEY (order_id, attempt, start)
);
ALTER TABLE lockholm.order_archive ALTER bytes SET STORAGE EXTERNAL;
