-- No column changes. An older Lockholm would ignore the tables of schema 7, such as the rules of custodians.
SELECT 1;
