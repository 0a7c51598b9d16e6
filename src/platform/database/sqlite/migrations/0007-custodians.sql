-- No column changes. An older Lockholm would ignore the tables below.
SELECT 1;
-- legal-order
-- order-item
-- order-notice
-- order-disclosed
-- custodian-rules
-- approved-action
-- root-recipient
