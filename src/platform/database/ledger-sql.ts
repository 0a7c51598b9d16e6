/**
 * The SQL queries that SQLite and PostgreSQL share for the ledger (usage by account) and the tallies (row
 * counts by bucket). Each function takes the name of the SQL table.
 */

export const allEntriesSql = (ledger: string): string => `
  SELECT account, bucket, tbl AS "table", row_count AS "rowCount", row_bytes AS "rowBytes",
    content_bytes AS "contentBytes", provisioned_bytes AS "provisionedBytes", processes
  FROM ${ledger} ORDER BY account, bucket, tbl`;

/** Selects all tallies, unless a condition is appended. */
export const talliesSql = (tally: string): string =>
  `SELECT bucket, name, count, peak, peak_check AS "peakCheck" FROM ${tally}`;

/** Sums the entries of the accounts from $1 to $2, and those of their buckets. */
export const usageSql = (ledger: string, precondition = 'true'): string => `
  SELECT payer AS account, sum(row_count) AS "rowCount", sum(row_bytes) AS "rowBytes", sum(content_bytes) AS "contentBytes",
    sum(provisioned_bytes) AS "provisionedBytes", sum(processes) AS processes
  FROM (
    SELECT account AS payer, * FROM ${ledger} WHERE account BETWEEN $1 AND $2
    UNION ALL
    SELECT own.account, inside.* FROM ${ledger} own CROSS JOIN ${ledger} inside
    WHERE own.account BETWEEN $1 AND $2 AND own.bucket <> '' AND inside.account = '' AND inside.bucket = own.bucket
  ) entries WHERE ${precondition} GROUP BY payer ORDER BY payer`;

/** Returns the arguments of `usageSql` for one account, or for all accounts. */
export const accountRange = (account: string | undefined): readonly [first: string, last: string] =>
  account === undefined ? ['000000000000', '999999999999'] : [account, account];
