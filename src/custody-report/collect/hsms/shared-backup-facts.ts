/**
 * Produces the facts (the input of the custody report's rules) about the other accounts that have shared,
 * restored or may restore a backup of an HSM cluster.
 */
import { assumed, withBasis } from '@lockholm/custody-rules/basis';
import type { Doubt } from '@lockholm/custody-rules/doubts';
import type { Fact, FactWithoutBasis } from '@lockholm/custody-rules/facts';
import { ANYBODY } from '@lockholm/custody-rules/names';
import type { HsmSharing } from '../../sources/index.ts';
import type { MaterialHistory } from '../shared/key-history.ts';

/** Produces the facts about another account. `Callers` in ../callers/callers.ts implements it. */
export interface OtherAccounts {
  doubtFacts(origin: string, doubt: Doubt): readonly Fact[];
  holderFacts(origin: string, secret: string): readonly FactWithoutBasis[];
}

/**
 * Returns the facts about one other account. The server cannot see which secrets were passed on with a shared
 * backup, so the answer about that account is at best "Not known". If the account has the key material, the
 * answer about everyone else is at best "Not known" too, because the report cannot follow what the account
 * does with the material.
 */
export function sharingFacts(
  callers: OtherAccounts,
  material: MaterialHistory,
  { account, backupId, role }: HsmSharing,
): readonly Fact[] {
  const origin = account === '*' ? ANYBODY : account;
  const settle = 'Encrypt the data again under a key in a new cluster whose backups you do not share.';
  // Only the account that the material came from (`source`), or that restored it, has the material.
  if (role !== 'source' && role !== 'restored') {
    const because = {
      founder: `shared the HSM backup ${backupId} that the cluster came from, and may know its unlock code and passwords`,
      'may restore': `may restore the shared HSM backup ${backupId}, and may have been given its unlock code or a password`,
      'restored earlier': `restored the HSM backup ${backupId}, and may know the cluster’s key, unlock code and passwords`,
    }[role];
    const step = role === 'may restore' ? `Stop sharing the HSM backup ${backupId}.` : settle;
    return callers.doubtFacts(origin, { because, settle: step });
  }
  const because = `may have access through the HSMs of account ${account}, which has the keys of the shared backup ${backupId}`;
  return [
    ...withBasis(
      assumed(
        `an account that ${role === 'source' ? 'shared' : 'restored'} the HSM backup ${backupId} controls its keys`,
      ),
      ...callers.holderFacts(origin, material.id),
    ),
    ...callers.doubtFacts(ANYBODY, { because, settle }),
  ];
}
