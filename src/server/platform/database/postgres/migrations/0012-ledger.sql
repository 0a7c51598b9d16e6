-- The sums of what rows charge: docs/internals/formats/store.md. The next start fills it.
-- Pages keep free space, so that the frequent updates of an entry need no new entry in the index.
CREATE TABLE lockholm.ledger (
  account           text COLLATE "C" NOT NULL,
  bucket            text COLLATE "C" NOT NULL,
  tbl               text COLLATE "C" NOT NULL,
  row_count         float8 NOT NULL,
  row_bytes         float8 NOT NULL,
  content_bytes     float8 NOT NULL,
  provisioned_bytes float8 NOT NULL,
  processes         float8 NOT NULL,
  PRIMARY KEY (account, bucket, tbl)
) WITH (fillfactor = 50);

CREATE OR REPLACE FUNCTION lockholm.apply_change(change jsonb, new_position bigint) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  item  record;
  entry lockholm.ledger;
  n     integer := 0;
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
  FOR entry IN SELECT * FROM jsonb_populate_recordset(NULL::lockholm.ledger, change->'ledger') LOOP
    INSERT INTO lockholm.ledger AS l SELECT entry.* ON CONFLICT (account, bucket, tbl) DO UPDATE SET
      row_count = l.row_count + excluded.row_count, row_bytes = l.row_bytes + excluded.row_bytes,
      content_bytes = l.content_bytes + excluded.content_bytes,
      provisioned_bytes = l.provisioned_bytes + excluded.provisioned_bytes, processes = l.processes + excluded.processes;
    IF entry.row_count < 0 THEN
      DELETE FROM lockholm.ledger l
        WHERE (l.account, l.bucket, l.tbl) = (entry.account, entry.bucket, entry.tbl) AND l.row_count = 0 AND l.row_bytes = 0
          AND l.content_bytes = 0 AND l.provisioned_bytes = 0 AND l.processes = 0;
    END IF;
  END LOOP;
  IF change ? 'batch' THEN
    INSERT INTO lockholm.log_batch (data, mac)
      VALUES (decode(change->'batch'->>'data', 'base64'), decode(change->'batch'->>'mac', 'base64'));
  END IF;
END $$;

-- COPY needs a table for the output of a program. Rows live only within measure_disk.
CREATE UNLOGGED TABLE lockholm.program_output (line text);

-- Returns the free and total bytes of the database's disk, less the room that the write-ahead log may need. Returns no
-- row if the role may not run programs, or if the database is in a tablespace of its own.
CREATE FUNCTION lockholm.measure_disk() RETURNS TABLE (bytes float8, total float8) LANGUAGE plpgsql AS $$
DECLARE
  kib     text[];
  for_log float8;
BEGIN
  IF NOT pg_has_role('pg_execute_server_program', 'USAGE') OR NOT EXISTS (
    SELECT FROM pg_database d JOIN pg_tablespace t ON t.oid = d.dattablespace
    WHERE d.datname = current_database() AND t.spcname = 'pg_default'
  ) THEN
    RETURN;
  END IF;
  COPY lockholm.program_output FROM PROGRAM 'df -Pk base';
  WITH output AS (DELETE FROM lockholm.program_output RETURNING regexp_match(line, ' (\d+) +\d+ +(\d+) +\d+% ') AS found)
    SELECT output.found INTO kib FROM output WHERE output.found IS NOT NULL;
  for_log := least(pg_size_bytes(current_setting('max_wal_size')), kib[1]::float8 * 1024 / 4);
  RETURN QUERY SELECT greatest(0, kib[2]::float8 * 1024 - for_log), kib[1]::float8 * 1024 - for_log WHERE kib IS NOT NULL;
END $$;
