/**
 * Converts `--off-site-backup` and `--off-site-since` of `lockholm custody declare` into facts (statements
 * for the custody report) about the off-site backup: who holds it, and how old its data is.
 * custody-report/sources/records/off-site-backup.ts reads those facts.
 */

import { parseIsoDate } from '@lockholm/base/clock';
import { joinList, listOf } from '@lockholm/base/text/comma-list';
import { OPERATOR, TENANT } from '@lockholm/custody-rules/facts';
import { OWN_PREMISES } from '@lockholm/custody-rules/jurisdictions';
import { backupName, OFF_SITE_BACKUP } from '@lockholm/custody-rules/names';
import type { DeclaredItem, Replacement } from '../installation/declarations-file.ts';
import { EXIT_USAGE, Failure } from '../terminal/failure.ts';
import { type DeclaredNames, OURSELVES } from './names.ts';

/** The name by which the custody report refers to the off-site backup. */
const place = backupName(OFF_SITE_BACKUP);
/**
 * The role that is declared for a holder of the off-site backup. It implies no other access. The role
 * `backup-provider` would not do, because the holder would then replace the provider of the backup's bucket.
 */
const KIND = 'copy-holder';
/** The party that stands for the operator's own staff as the holder. */
const OWN_HOLDER = 'holder of the off-site backup';

interface Context {
  readonly known: DeclaredNames;
  readonly facts: readonly DeclaredItem[];
  /** Today's date. */
  readonly at: string;
}

/**
 * Declares who holds the off-site backup. If the answer is OWN_PREMISES, which here means "no holder", it
 * declares that the off-site backup has been erased.
 */
export function offSiteBackup(answer: string, { known, facts, at }: Context): Replacement {
  const reader = { fact: 'reader', place };
  const instead = [reader, { fact: 'place', place }];
  if (answer === OWN_PREMISES)
    return { instead, facts: [{ fact: 'place', place, kind: 'backup', until: at }] };
  const partyOf = (name: string) => {
    if (name === OURSELVES) return { party: OWN_HOLDER, kind: KIND, owner: OPERATOR };
    if (known.isTenant(name, facts)) return { party: name, kind: TENANT, owner: TENANT };
    return { party: name, kind: KIND, owner: name };
  };
  const holders = listOf(answer).map(partyOf);
  return {
    instead,
    facts: holders.flatMap((holder) => [
      { fact: 'party', ...holder },
      { ...reader, party: holder.party },
    ]),
  };
}

/**
 * Returns the facts for an additional backup machine with these holders. Other holders stay declared. Earlier
 * declarations that the off-site backup is erased, or has no data before some time, are withdrawn, because
 * they do not cover the new machine.
 */
export const addedCopy = (names: readonly string[], context: Context): Replacement => ({
  instead: ['place', 'pruned'].map((fact) => ({ fact, place })),
  facts: offSiteBackup(joinList(names), context).facts,
});

/** Declares the time of the oldest data in the off-site backup. */
export function offSiteSince(answer: string): Replacement {
  const time = parseIsoDate(answer);
  const hasZone = !answer.includes('T') || /(?:Z|[+-]\d\d:\d\d)$/.test(answer);
  if (time === undefined || !hasZone || time > Date.now())
    throw new Failure('--off-site-since takes a past time, such as 2026-11-24T15:45:00Z.', EXIT_USAGE);
  const fact = { fact: 'pruned', place };
  return { instead: [fact], facts: [{ ...fact, until: new Date(time).toISOString() }] };
}
