/**
 * Detects synchronous replication without a spare standby, in which the loss of one standby would block every
 * commit. The query needs no special permissions.
 */
import type { Queryable } from './database.ts';

export interface Replication {
  /** The setting `synchronous_standby_names`. */
  readonly setting: string;
  /** The names of the standbys that are connected. */
  readonly connected: readonly string[];
  readonly isUnderPatroni: boolean;
}

/** Patroni starts PostgreSQL with these two settings on its command line. */
const REPLICATION = `SELECT current_setting('synchronous_standby_names') AS setting,
  ARRAY(SELECT application_name FROM pg_stat_replication) AS connected,
  (SELECT count(*) = 2 FROM pg_settings WHERE name IN ('cluster_name', 'hot_standby') AND source = 'command line')
    AS "isUnderPatroni"`;

export async function findLoneStandby(database: Queryable): Promise<string | undefined> {
  const [replication] = await database.query<Replication>(REPLICATION);
  return replication && describeLoneStandby(replication);
}

/**
 * Returns the standbys that commits wait for, if none of them is spare. The setting is `NAMES` or
 * `[FIRST|ANY] NUMBER (NAMES)` (PostgreSQL manual, "Replication: Primary Server").
 */
export function describeLoneStandby({ setting, connected, isUnderPatroni }: Replication): string | undefined {
  const tokens: readonly string[] = setting.toLowerCase().match(/"[^"]*"|[^\s,()"]+|\(/g) ?? [];
  const opening = tokens.indexOf('(');
  const needed = opening < 0 ? 1 : Number(tokens[opening - 1]);
  const names = tokens.slice(opening + 1).map((name) => name.replaceAll('"', ''));
  const isAny = names.includes('*');
  // Patroni names the standbys that it has chosen, and replaces or drops one that is lost.
  if (names.length === 0 || (isUnderPatroni && !isAny)) return undefined;
  const candidates = connected.filter((name) => isAny || names.includes(name.toLowerCase()));
  return candidates.length > needed ? undefined : candidates.join(', ') || setting;
}
