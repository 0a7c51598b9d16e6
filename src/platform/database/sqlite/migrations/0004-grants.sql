-- Grants of keys: the tables grant, grant-by-grantee and grant-by-retirer. An older Lockholm would destroy a key and
-- keep its grants.
SELECT 1;
