-- No column changes. An older Lockholm would ignore these tables: hsm-machine.
SELECT 1;
