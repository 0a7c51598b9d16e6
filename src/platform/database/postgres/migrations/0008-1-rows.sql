-- docs/formats/store-postgres.md describes each column and function.

CREATE SCHEMA IF NOT EXISTS lockholm;

CREATE TABLE lockholm.stored_row (
  tbl     text COLLATE "C" NOT NULL,
  id      text COLLATE "C" NOT NULL,
  version bigint NOT NULL,
  content bytea  NOT NULL,
  mac     bytea  NOT NULL,
  PRIMARY KEY (tbl, id)
);

-- Events that the journal may not hold yet, in the order of their commits.
CREATE TABLE lockholm.outbox (
  seq      bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  event_id text  NOT NULL UNIQUE,
  envelope bytea NOT NULL,
  body     bytea NOT NULL,
  mac      bytea NOT NULL
);

-- The change feed: n counts the rows of one commit, version is 0 for a deletion.
CREATE TABLE lockholm.change (
  position bigint  NOT NULL,
  n        integer NOT NULL,
  tbl      text COLLATE "C" NOT NULL,
  id       text COLLATE "C" NOT NULL,
  version  bigint  NOT NULL,
  PRIMARY KEY (position, n)
);

-- One row for each group of commits, kept as long as the change feed.
CREATE TABLE lockholm.commit_mark (
  mark     uuid   PRIMARY KEY,
  position bigint NOT NULL,
  outcomes jsonb  NOT NULL
);
CREATE INDEX ON lockholm.commit_mark (position);

-- The only row of this table is locked by each commit, so positions are given in the order of commits.
CREATE TABLE lockholm.head (
  only_row boolean PRIMARY KEY DEFAULT true CHECK (only_row),
  schema   integer NOT NULL,
  position bigint  NOT NULL,
  pruned   bigint  NOT NULL,
  mark     uuid    NOT NULL,
  id       uuid    NOT NULL DEFAULT gen_random_uuid(),
  lost     uuid[]  NOT NULL DEFAULT '{}',
  accepted integer NOT NULL DEFAULT 0,
  unrecorded uuid[] NOT NULL DEFAULT '{}'
);
INSERT INTO lockholm.head VALUES (true, 0, 0, 0, gen_random_uuid());
INSERT INTO lockholm.commit_mark SELECT mark, 0, '[]' FROM lockholm.head;

-- Every read calls this, because any connection may lead to a standby, whose old rows would then stay in a cache.
CREATE FUNCTION lockholm.require_primary() RETURNS boolean LANGUAGE plpgsql STABLE AS $$
BEGIN
  IF pg_is_in_recovery() THEN
    RAISE 'the server is a standby, not the primary' USING ERRCODE = 'read_only_sql_transaction';
  END IF;
  RETURN true;
END $$;

-- Returns the head. Raises an error unless this is the primary, with the node's schema and the last commit it has seen.
-- The mark reveals lost commits even after other nodes have reused their positions.
CREATE FUNCTION lockholm.checked_head(node_schema integer, seen_position bigint, seen_mark uuid)
RETURNS lockholm.head LANGUAGE plpgsql STABLE SET enable_seqscan = off SET jit = off AS $$
DECLARE
  latest lockholm.head;
BEGIN
  PERFORM lockholm.require_primary();
  SELECT * INTO STRICT latest FROM lockholm.head WHERE only_row;
  IF latest.schema <> node_schema THEN
    RAISE 'it has schema %, and this node needs schema %', latest.schema, node_schema USING ERRCODE = 'LH001';
  END IF;
  IF latest.lost <> '{}' THEN
    RAISE 'it lacks commit %, which a node has seen', latest.lost[1] USING ERRCODE = 'LH002';
  END IF;
  IF seen_mark <> latest.mark AND seen_position >= latest.pruned THEN
    IF NOT EXISTS (SELECT FROM lockholm.commit_mark WHERE mark = seen_mark) THEN
      RAISE 'it lacks commit %, which this node has seen', seen_mark USING ERRCODE = 'LH002';
    END IF;
  END IF;
  RETURN latest;
END $$;

-- Makes the current transaction wait for the disk and the synchronous standbys, even if the server is configured not to.
CREATE FUNCTION lockholm.require_durability() RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  IF current_setting('synchronous_commit') IN ('off', 'local') THEN
    PERFORM set_config('synchronous_commit', 'on', true);
  END IF;
END $$;

-- Returns the name of a row for which a condition of the change does not hold, or NULL.
CREATE FUNCTION lockholm.find_conflict(change jsonb) RETURNS text LANGUAGE plpgsql AS $$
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
  FOR item IN SELECT * FROM jsonb_to_recordset(change->'events') AS (id text) LOOP
    IF EXISTS (SELECT FROM lockholm.outbox WHERE event_id = item.id) THEN
      RETURN 'outbox ' || item.id;
    END IF;
  END LOOP;
  RETURN NULL;
END $$;

CREATE FUNCTION lockholm.apply_change(change jsonb, new_position bigint) RETURNS void LANGUAGE plpgsql AS $$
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
  INSERT INTO lockholm.outbox (event_id, envelope, body, mac)
    SELECT id, decode(envelope, 'base64'), decode(body, 'base64'), decode(mac, 'base64')
    FROM jsonb_to_recordset(change->'events') AS (id text, envelope text, body text, mac text);
  IF change ? 'batch' THEN
    INSERT INTO lockholm.log_batch (data, mac)
      VALUES (decode(change->'batch'->>'data', 'base64'), decode(change->'batch'->>'mac', 'base64'));
  END IF;
END $$;

-- Commits a group of changes. It is one statement, so a node that freezes cannot keep the lock.
-- If the mark is known, the group was committed before, and its outcomes are returned again.
CREATE FUNCTION lockholm.commit_group(
  node_schema integer, seen_position bigint, seen_mark uuid, group_mark uuid, changes jsonb, keep_changes bigint
) RETURNS lockholm.commit_mark LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS $$
DECLARE
  latest   lockholm.head;
  result   lockholm.commit_mark;
  change   jsonb;
  conflict text;
BEGIN
  PERFORM lockholm.require_durability();
  PERFORM FROM lockholm.head WHERE only_row FOR UPDATE;
  latest := lockholm.checked_head(node_schema, seen_position, seen_mark);
  SELECT * INTO result FROM lockholm.commit_mark WHERE mark = group_mark;
  IF FOUND THEN
    RETURN result;
  END IF;

  result := (group_mark, latest.position, '[]'::jsonb);
  FOR change IN SELECT jsonb_array_elements(changes) LOOP
    conflict := lockholm.find_conflict(change);
    IF conflict IS NULL THEN
      result.position := result.position + 1;
      PERFORM lockholm.apply_change(change, result.position);
      result.outcomes := result.outcomes || jsonb_build_object('position', result.position::text);
    ELSE
      result.outcomes := result.outcomes || jsonb_build_object('conflict', conflict);
    END IF;
  END LOOP;

  IF result.position / 1000 > latest.position / 1000 AND result.position - keep_changes > latest.pruned THEN
    latest.pruned := result.position - keep_changes;
    DELETE FROM lockholm.change c WHERE c.position <= latest.pruned;
    DELETE FROM lockholm.commit_mark m WHERE m.position < latest.pruned;
  END IF;
  INSERT INTO lockholm.commit_mark SELECT result.*;
  UPDATE lockholm.head h SET position = result.position, pruned = latest.pruned, mark = group_mark WHERE h.only_row;
  RETURN result;
END $$;
