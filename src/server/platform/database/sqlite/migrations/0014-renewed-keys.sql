-- No column changes. Version 0.3.0 does not know the S3 roots and bucket keys that a rotation of the seal
-- adds. It would report objects under them as damaged, and encrypt new ones under the replaced keys.
SELECT 1;
