-- Table row gets rowids and the column padding. SQL alone would need space for two more copies, and show no
-- progress, so ../rebuild.ts has done that before this file runs.
SELECT 1;
