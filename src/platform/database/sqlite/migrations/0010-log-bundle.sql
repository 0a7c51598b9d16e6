-- No column changes. An older Lockholm would ignore these tables: log-bundle.
SELECT 1;
