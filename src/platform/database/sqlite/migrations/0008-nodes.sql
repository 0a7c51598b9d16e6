-- No column changes. An older Lockholm would ignore the tables below, and new members of keys and clusters.
SELECT 1;
