-- No column changes. An older Lockholm would write entries of fresh rows that name no anchor, and would not find the
-- backup's files under their aliases.
SELECT 1;
