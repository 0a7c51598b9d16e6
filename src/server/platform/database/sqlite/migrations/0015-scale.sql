-- docs/internals/formats/store.md describes each column.
SELECT 1;
