-- No column changes. An older Lockholm would ignore the tables below, and new members of keys and clusters.
SELECT 1;
-- external-key-store, external-key: external key stores, and the external keys that KMS keys use.
