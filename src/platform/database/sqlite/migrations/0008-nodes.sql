-- No column changes. An older Lockholm would ignore the tables below, and new members of keys and clusters.
-- attachment-slot: the places that attached volumes take within the limit of their account.
-- log-tree, log-tile: the Merkle tree over the journal, and its newest checkpoint.
-- console-key: the console's sign-in links and sessions.
-- node, leader, ended-seal, node-host, shared-settings: the nodes of a database in PostgreSQL.
-- xks-proxy, xks-credential: the proxies that external key stores of AWS KMS call, and their credentials.
-- backup-progress, unsaved-key, journal-segment: the backup that those nodes share.
-- row-states: the snapshot of the states that the journal gives to deciding rows.
SELECT 1;
-- external-key-store, external-key: external key stores, and the external keys that KMS keys use.
