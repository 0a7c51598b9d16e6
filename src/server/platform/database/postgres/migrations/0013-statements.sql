-- The frequent statements are functions, so that their plans are kept, also behind a pooler. A kept plan must use the
-- index even if its table was small when it was made, which is why they forbid other plans.

-- Returns a row for each one that is wanted, in order. Its version is null if it does not exist.
CREATE FUNCTION lockholm.read_rows(node_schema integer, seen_position bigint, seen_mark uuid, tbls text[], ids text[])
RETURNS TABLE ("position" bigint, mark uuid, version float8, content bytea, mac bytea)
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
  latest lockholm.head := lockholm.checked_head(node_schema, seen_position, seen_mark);
BEGIN
  RETURN QUERY SELECT latest.position, latest.mark, stored.version::float8, stored.content, stored.mac
    FROM unnest(tbls, ids) WITH ORDINALITY AS wanted (tbl, id, n)
    LEFT JOIN LATERAL (
      SELECT * FROM lockholm.stored_row r WHERE r.tbl = wanted.tbl AND r.id = wanted.id LIMIT 1
    ) AS stored ON true ORDER BY n;
END $$;

-- Returns the whole commits after a position that have the next entries of the feed, as [position, table, id, version].
-- Returns null if the position is out of reach.
CREATE FUNCTION lockholm.read_changes(after bigint, entries bigint) RETURNS json
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
  latest lockholm.head := lockholm.open_head();
BEGIN
  IF after NOT BETWEEN latest.pruned AND latest.position THEN
    RETURN NULL;
  END IF;
  RETURN (
    SELECT coalesce(json_agg(ARRAY[position::text, tbl, id, version::text] ORDER BY position, n), '[]') FROM (
      SELECT * FROM lockholm.change WHERE position > after ORDER BY position FETCH FIRST (entries) ROWS WITH TIES
    ) AS page
  );
END $$;

-- Writes the rows of one change. The conditions of the group's next change depend on nothing else.
DROP FUNCTION lockholm.apply_change;
CREATE FUNCTION lockholm.write_rows(change jsonb) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  item record;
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
  END LOOP;
  IF change->'macs' <> '[]' THEN
    FOR item IN SELECT * FROM jsonb_to_recordset(change->'macs') AS (tbl text, id text, mac text, replaces text) LOOP
      UPDATE lockholm.stored_row r SET mac = decode(item.mac, 'base64')
        WHERE r.tbl = item.tbl AND r.id = item.id AND r.mac = decode(item.replaces, 'base64');
    END LOOP;
  END IF;
END $$;

-- Adds the changes that a group has applied to the feed, the journal and the ledger. They have the positions after `before`.
CREATE FUNCTION lockholm.record_changes(applied jsonb[], before bigint) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  entry lockholm.ledger;
BEGIN
  INSERT INTO lockholm.change
    SELECT before + i, n - 1, item->>'tbl', item->>'id', coalesce((item->'version')::bigint, 0)
    FROM unnest(applied) WITH ORDINALITY AS each (change, i),
      jsonb_array_elements((change->'writes') || coalesce(change->'announce', '[]')) WITH ORDINALITY AS items (item, n);
  INSERT INTO lockholm.log_batch (data, mac)
    SELECT decode(change->'batch'->>'data', 'base64'), decode(change->'batch'->>'mac', 'base64')
    FROM unnest(applied) WITH ORDINALITY AS each (change, i) WHERE change ? 'batch' ORDER BY i;
  FOR entry IN INSERT INTO lockholm.ledger AS l
    SELECT account, bucket, tbl, sum(row_count), sum(row_bytes), sum(content_bytes), sum(provisioned_bytes), sum(processes)
    FROM unnest(applied) AS change, jsonb_populate_recordset(NULL::lockholm.ledger, change->'ledger')
    GROUP BY account, bucket, tbl
    ON CONFLICT (account, bucket, tbl) DO UPDATE SET
      row_count = l.row_count + excluded.row_count, row_bytes = l.row_bytes + excluded.row_bytes,
      content_bytes = l.content_bytes + excluded.content_bytes,
      provisioned_bytes = l.provisioned_bytes + excluded.provisioned_bytes, processes = l.processes + excluded.processes
    RETURNING *
  LOOP
    IF (entry.row_count, entry.row_bytes, entry.content_bytes, entry.provisioned_bytes, entry.processes) = (0, 0, 0, 0, 0) THEN
      DELETE FROM lockholm.ledger l WHERE (l.account, l.bucket, l.tbl) = (entry.account, entry.bucket, entry.tbl);
    END IF;
  END LOOP;
END $$;

-- Commits a group of changes. It is one statement, so a node that freezes cannot keep the lock.
-- If the mark is known, the group was committed before, and its outcomes are returned again.
CREATE OR REPLACE FUNCTION lockholm.commit_group(
  node_schema integer, seen_position bigint, seen_mark uuid, group_mark uuid, changes jsonb, keep_changes bigint
) RETURNS lockholm.commit_mark
LANGUAGE plpgsql SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
  latest   lockholm.head;
  result   lockholm.commit_mark;
  change   jsonb;
  conflict text;
  applied  jsonb[] := '{}';
  outcomes jsonb[] := '{}';
BEGIN
  PERFORM lockholm.require_durability();
  PERFORM FROM lockholm.head WHERE only_row FOR UPDATE;
  latest := lockholm.checked_head(node_schema, seen_position, seen_mark);
  SELECT * INTO result FROM lockholm.commit_mark WHERE mark = group_mark;
  IF FOUND THEN
    RETURN result;
  END IF;

  FOR change IN SELECT jsonb_array_elements(changes) LOOP
    conflict := lockholm.find_conflict(change);
    IF conflict IS NULL THEN
      PERFORM lockholm.write_rows(change);
      applied := array_append(applied, change);
      outcomes := array_append(outcomes, jsonb_build_object('position', (latest.position + cardinality(applied))::text));
    ELSE
      outcomes := array_append(outcomes, jsonb_build_object('conflict', conflict));
    END IF;
  END LOOP;
  PERFORM lockholm.record_changes(applied, latest.position);
  result := (group_mark, latest.position + cardinality(applied), to_jsonb(outcomes));

  IF result.position / 1000 > latest.position / 1000 AND result.position - keep_changes > latest.pruned THEN
    latest.pruned := result.position - keep_changes;
    DELETE FROM lockholm.change c WHERE c.position <= latest.pruned;
    DELETE FROM lockholm.commit_mark m WHERE m.position < latest.pruned;
  END IF;
  INSERT INTO lockholm.commit_mark SELECT result.*;
  UPDATE lockholm.head h SET position = result.position, pruned = latest.pruned, mark = group_mark WHERE h.only_row;
  RETURN result;
END $$;
