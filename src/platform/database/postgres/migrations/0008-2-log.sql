-- docs/formats/journal-postgres.md describes each column.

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
