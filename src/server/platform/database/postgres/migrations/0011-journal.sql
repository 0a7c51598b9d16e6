-- The table outbox was always empty, because commits insert their events into the journal.
DROP TABLE lockholm.outbox;

-- Returns the name of a row for which a condition of the change does not hold, or NULL.
CREATE OR REPLACE FUNCTION lockholm.find_conflict(change jsonb) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
  item   record;
  stored record;
BEGIN
  FOR item IN SELECT * FROM jsonb_to_recordset(change->'expect') AS (tbl text, id text, version bigint, mac text) LOOP
    SELECT r.version, r.mac INTO stored FROM lockholm.stored_row r WHERE r.tbl = item.tbl AND r.id = item.id;
    IF coalesce(stored.version, 0) <> item.version OR stored.mac <> decode(item.mac, 'base64') THEN
      RETURN item.tbl || ' ' || item.id;
    END IF;
  END LOOP;
  FOR item IN SELECT * FROM jsonb_to_recordset(change->'empty')
      AS (tbl text, prefix text, after text, before text, deleted text[]) LOOP
    SELECT r.id INTO stored FROM lockholm.stored_row r
      WHERE r.tbl = item.tbl AND r.id >= item.prefix AND r.id > item.after AND r.id <> ALL (item.deleted)
      ORDER BY r.id LIMIT 1;
    IF FOUND AND (item.before IS NULL OR stored.id < item.before COLLATE "C") THEN
      RETURN item.tbl || ' ' || stored.id;
    END IF;
  END LOOP;
  RETURN NULL;
END $$;

CREATE OR REPLACE FUNCTION lockholm.apply_change(change jsonb, new_position bigint) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  item record;
  n    integer := 0;
BEGIN
  FOR item IN SELECT * FROM jsonb_to_recordset(change->'writes')
      AS (tbl text, id text, version bigint, content text, mac text) LOOP
    IF item.version = 0 THEN
      DELETE FROM lockholm.stored_row r WHERE r.tbl = item.tbl AND r.id = item.id;
    ELSE
      INSERT INTO lockholm.stored_row
        VALUES (item.tbl, item.id, item.version, decode(item.content, 'base64'), decode(item.mac, 'base64'))
        ON CONFLICT (tbl, id) DO UPDATE SET version = excluded.version, content = excluded.content, mac = excluded.mac;
    END IF;
    INSERT INTO lockholm.change VALUES (new_position, n, item.tbl, item.id, item.version);
    n := n + 1;
  END LOOP;
  FOR item IN SELECT * FROM jsonb_to_recordset(change->'announce') AS (tbl text, id text) LOOP
    INSERT INTO lockholm.change VALUES (new_position, n, item.tbl, item.id, 0);
    n := n + 1;
  END LOOP;
  FOR item IN SELECT * FROM jsonb_to_recordset(change->'macs') AS (tbl text, id text, mac text, replaces text) LOOP
    UPDATE lockholm.stored_row r SET mac = decode(item.mac, 'base64')
      WHERE r.tbl = item.tbl AND r.id = item.id AND r.mac = decode(item.replaces, 'base64');
  END LOOP;
  IF change ? 'batch' THEN
    INSERT INTO lockholm.log_batch (data, mac)
      VALUES (decode(change->'batch'->>'data', 'base64'), decode(change->'batch'->>'mac', 'base64'));
  END IF;
END $$;

-- The gate: docs/internals/formats/store-postgres.md, "The gate".
ALTER TABLE lockholm.head
  DROP lost,
  DROP unrecorded,
  ADD opened_on timestamptz DEFAULT pg_postmaster_start_time(),
  ADD opened_as name DEFAULT current_database(),
  ADD opening integer NOT NULL DEFAULT 0,
  ADD gap jsonb;

CREATE TABLE lockholm.report (
  node          text COLLATE "C" PRIMARY KEY,
  made_on       timestamptz NOT NULL DEFAULT pg_postmaster_start_time(),
  is_confirming boolean NOT NULL,
  was_serving   boolean NOT NULL,
  history       jsonb,
  point         float8
);

CREATE FUNCTION lockholm.is_open(latest lockholm.head) RETURNS boolean LANGUAGE sql STABLE
  RETURN coalesce(latest.opened_on = pg_postmaster_start_time() AND latest.opened_as = current_database(), false);

-- Returns the head. Raises an error on a standby, and while the gate is closed.
CREATE FUNCTION lockholm.open_head() RETURNS lockholm.head LANGUAGE plpgsql STABLE AS $$
DECLARE
  latest lockholm.head;
BEGIN
  IF pg_is_in_recovery() THEN
    RAISE 'the server is a standby, not the primary' USING ERRCODE = 'read_only_sql_transaction';
  END IF;
  SELECT * INTO STRICT latest FROM lockholm.head WHERE only_row;
  IF NOT lockholm.is_open(latest) THEN
    RAISE 'the nodes are checking that it has lost nothing' USING ERRCODE = 'LH003';
  END IF;
  RETURN latest;
END $$;

-- Every read calls this, because any connection may lead to a standby, whose old rows would then stay in a cache.
CREATE OR REPLACE FUNCTION lockholm.require_primary() RETURNS boolean LANGUAGE plpgsql STABLE
SET enable_seqscan = off SET jit = off AS $$
BEGIN
  RETURN (lockholm.open_head()).only_row;
END $$;

-- Every write of events calls this, so that a node which slept through an opening of the gate checks the database too.
CREATE FUNCTION lockholm.require_opening(node_opening integer) RETURNS boolean LANGUAGE plpgsql STABLE
SET enable_seqscan = off SET jit = off AS $$
BEGIN
  IF (lockholm.open_head()).opening <> node_opening THEN
    RAISE 'this node is checking that it has lost nothing' USING ERRCODE = 'LH003';
  END IF;
  RETURN true;
END $$;

-- Returns the head. Raises an error unless the gate is open, with the node's schema and the last commit it has seen.
-- The mark reveals lost commits even after other nodes have reused their positions.
CREATE OR REPLACE FUNCTION lockholm.checked_head(node_schema integer, seen_position bigint, seen_mark uuid)
RETURNS lockholm.head LANGUAGE plpgsql STABLE SET enable_seqscan = off SET jit = off AS $$
DECLARE
  latest lockholm.head := lockholm.open_head();
BEGIN
  IF latest.schema <> node_schema THEN
    RAISE 'it has schema %, and this node needs schema %', latest.schema, node_schema USING ERRCODE = 'LH001';
  END IF;
  IF seen_mark <> latest.mark AND seen_position >= latest.pruned THEN
    IF NOT EXISTS (SELECT FROM lockholm.commit_mark WHERE mark = seen_mark) THEN
      RAISE 'it lacks commit %, which this node has seen', seen_mark USING ERRCODE = 'LH002';
    END IF;
  END IF;
  RETURN latest;
END $$;
