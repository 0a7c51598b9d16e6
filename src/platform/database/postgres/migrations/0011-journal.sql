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
