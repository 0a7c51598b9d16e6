-- No column changes. Rows of tables `upload` and `upload-part` name files that an earlier Lockholm would remove.
-- Rows of table `key` name the related keys of a multi-Region key, which it would rotate and destroy one by one.
SELECT 1;
