-- No column changes. The backup repository now has format 5, which 0.10.0 refuses. That release would then serve
-- without a backup, so it must refuse the database.
SELECT 1;
