-- docs/internals/formats/store-postgres.md describes each column and function.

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

-- The journal: docs/internals/formats/journal-postgres.md describes each column.

-- Rows live for about a second. Truncating the table would take a lock that every call waits for.
CREATE TABLE lockholm.log_batch (
  id   bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  data bytea NOT NULL,
  mac  bytea NOT NULL
) WITH (vacuum_truncate = false, autovacuum_vacuum_cost_delay = 0, toast_tuple_target = 8160);
ALTER TABLE lockholm.log_batch ALTER data SET STORAGE EXTERNAL;

CREATE TABLE lockholm.log_refused (id bigint, data bytea, mac bytea);

CREATE TABLE lockholm.log_head (
  only_row boolean PRIMARY KEY DEFAULT true CHECK (only_row),
  content  bytea NOT NULL,
  mac      bytea NOT NULL
);

CREATE TABLE lockholm.log_segment (first bigint PRIMARY KEY);

CREATE TABLE lockholm.log_block (
  segment bigint NOT NULL,
  first   bigint NOT NULL,
  header  bytea  NOT NULL,
  mac     bytea  NOT NULL,
  data    bytea  NOT NULL,
  PRIMARY KEY (segment, first)
) PARTITION BY LIST (segment);
ALTER TABLE lockholm.log_block ALTER data SET STORAGE EXTERNAL;

CREATE TABLE lockholm.log_account (
  segment  bigint NOT NULL,
  account  text COLLATE "C" NOT NULL,
  first    bigint NOT NULL,
  earliest bigint NOT NULL,
  latest   bigint NOT NULL,
  PRIMARY KEY (segment, account, first)
) PARTITION BY LIST (segment);

-- The fence is a row that exists once the node's row key is being replaced.
CREATE FUNCTION lockholm.log_append(new_data bytea, new_mac bytea, fence_table text DEFAULT NULL, fence_id text DEFAULT NULL)
RETURNS void LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS $$
BEGIN
  IF EXISTS (SELECT FROM lockholm.stored_row WHERE tbl = fence_table COLLATE "C" AND id = fence_id COLLATE "C") THEN
    RAISE 'the seal was rotated: restart this node with the new seal';
  END IF;
  PERFORM lockholm.require_durability();
  INSERT INTO lockholm.log_batch (data, mac) VALUES (new_data, new_mac);
END $$;

-- Replaces the head and adds blocks, unless the head has changed. A second run therefore does nothing.
CREATE FUNCTION lockholm.log_extend(
  old_mac bytea, new_content bytea, new_mac bytea, last_segment bigint,
  firsts bigint[], headers bytea[], macs bytea[], datas bytea[], accounts json, taken bigint[], refused bigint[]
) RETURNS boolean LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS $$
DECLARE
  parent text;
  child  text;
BEGIN
  PERFORM lockholm.require_durability();
  UPDATE lockholm.log_head SET content = new_content, mac = new_mac WHERE only_row AND mac = old_mac;
  IF NOT FOUND THEN
    RETURN false;
  END IF;
  IF firsts[1] = last_segment THEN
    INSERT INTO lockholm.log_segment VALUES (last_segment);
    -- Unlike CREATE TABLE ... PARTITION OF, attaching does not wait for readers such as a backup.
    FOREACH parent IN ARRAY ARRAY['log_block', 'log_account'] LOOP
      child := parent || '_' || last_segment;
      EXECUTE format('CREATE TABLE lockholm.%I (LIKE lockholm.%I INCLUDING STORAGE)', child, parent);
      EXECUTE format('ALTER TABLE lockholm.%I ATTACH PARTITION lockholm.%I FOR VALUES IN (%s)', parent, child, last_segment);
    END LOOP;
  END IF;
  INSERT INTO lockholm.log_block SELECT last_segment, * FROM unnest(firsts, headers, macs, datas);
  INSERT INTO lockholm.log_account SELECT last_segment, *
    FROM json_to_recordset(accounts) AS (account text, first bigint, earliest bigint, latest bigint);
  INSERT INTO lockholm.log_refused SELECT * FROM lockholm.log_batch WHERE id = ANY (refused);
  DELETE FROM lockholm.log_batch WHERE id = ANY (taken);
  RETURN true;
END $$;

-- Returns false if the tables are in use. Numbering would queue behind the wait, so the wait is short.
CREATE FUNCTION lockholm.log_drop_segment(segment bigint) RETURNS boolean LANGUAGE plpgsql SET lock_timeout = '200ms' AS $$
BEGIN
  LOCK ONLY lockholm.log_block, ONLY lockholm.log_account;
  EXECUTE format('DROP TABLE IF EXISTS lockholm.%I, lockholm.%I', 'log_block_' || segment, 'log_account_' || segment);
  DELETE FROM lockholm.log_segment WHERE first = segment;
  RETURN true;
EXCEPTION WHEN lock_not_available THEN
  RETURN false;
END $$;

-- The last restore into this database. Until a node has completed it, the others wait.
CREATE TABLE lockholm.restore (
  only_row    boolean PRIMARY KEY DEFAULT true CHECK (only_row),
  id          text    NOT NULL,
  is_complete boolean NOT NULL
);

-- The archives of legal orders, in pieces. They are encrypted to the authority, and the order's row has their hash.
CREATE TABLE lockholm.order_archive (
  order_id text COLLATE "C" NOT NULL,
  attempt integer NOT NULL,
  start bigint NOT NULL,
  bytes bytea NOT NULL,
  PRIMARY KEY (order_id, attempt, start)
);
ALTER TABLE lockholm.order_archive ALTER bytes SET STORAGE EXTERNAL;
