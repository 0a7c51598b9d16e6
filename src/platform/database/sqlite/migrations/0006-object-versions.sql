-- No column changes. Rows of table `object-version` name files that an earlier Lockholm would remove. Neither
-- could it read objects encrypted with customer-provided keys.
SELECT 1;
