-- Users, groups, roles and policies: the tables iam and iam-name, and access keys of users. An older Lockholm would let
-- every user of an account do everything.
SELECT 1;
