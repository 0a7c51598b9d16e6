-- No column changes. An older Lockholm would ignore these tables: log-bundle, derived.
SELECT 1;
