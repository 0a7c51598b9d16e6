-- Blocks go into their partition by its name, because a connection's list of partitions can be out of date:
-- docs/internals/formats/journal-postgres.md.

-- Replaces the head and adds blocks, unless the head has changed. A second run therefore does nothing.
CREATE OR REPLACE FUNCTION lockholm.log_extend(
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
  -- An empty journal has no partition yet.
  IF cardinality(firsts) > 0 THEN
    EXECUTE format('INSERT INTO lockholm.%I SELECT $1, * FROM unnest($2, $3, $4, $5)', 'log_block_' || last_segment)
      USING last_segment, firsts, headers, macs, datas;
    EXECUTE format(
      'INSERT INTO lockholm.%I SELECT $1, *
         FROM json_to_recordset($2) AS (account text, first bigint, earliest bigint, latest bigint)',
      'log_account_' || last_segment
    ) USING last_segment, accounts;
  END IF;
  INSERT INTO lockholm.log_refused SELECT * FROM lockholm.log_batch WHERE id = ANY (refused);
  DELETE FROM lockholm.log_batch WHERE id = ANY (taken);
  RETURN true;
END $$;
