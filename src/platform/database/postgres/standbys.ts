/**
 * Detects PostgreSQL synchronous replication without a spare standby, in which the loss of one standby would
 * block every commit. The query needs no special permissions.
 */
import type { Queryable } from './database.ts';

export interface Replication {
  /** The setting `synchronous_standby_names`. */
  readonly setting: string;
  /** The names of the standbys that are connected. */
  readonly connected: readonly string[];
  readonly isUnderPatroni: boolean;
}

/**
 * Reads the state of replication. The failover manager Patroni is recognized by two settings that it passes
 * on PostgreSQL's command line.
 */
const REPLICATION = `SELECT current_setting('synchronous_standby_names') AS setting,
  ARRAY(SELECT application_name FROM pg_stat_replication) AS connected,
  (SELECT count(*) = 2 FROM pg_settings WHERE name IN ('cluster_name', 'hot_standby') AND source = 'command line')
    AS "isUnderPatroni"`;

export async function findLoneStandby(database: Queryable): Promise<string | undefined> {
  const [replication] = await database.query<Replication>(REPLICATION);
  return replication && describeLoneStandby(replication);
}

/**
 * Returns the names of the standbys that commits wait for, or undefined if there is a spare standby or
 * commits wait for none. The setting is `NAMES` or `[FIRST|ANY] NUMBER (NAMES)` (PostgreSQL manual,
 * "Replication: Primary Server").
 */
export function describeLoneStandby({ setting, connected, isUnderPatroni }: Replication): string | undefined {
  const tokens: readonly string[] = setting.toLowerCase().match(/"[^"]*"|[^\s,()"]+|\(/g) ?? [];
  const opening = tokens.indexOf('(');
  const needed = opening < 0 ? 1 : Number(tokens[opening - 1]);
  const names = tokens.slice(opening + 1).map((name) => name.replaceAll('"', ''));
  const isAny = names.includes('*');
  // A list of names is safe under Patroni, which replaces or drops a lost standby itself.
  if (names.length === 0 || (isUnderPatroni && !isAny)) return undefined;
  const candidates = connected.filter((name) => isAny || names.includes(name.toLowerCase()));
  return candidates.length > needed ? undefined : candidates.join(', ') || setting;
}
