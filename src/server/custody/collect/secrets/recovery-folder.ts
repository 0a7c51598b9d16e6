/**
 * Produces the custody report's facts (the input of its rules) about those who keep the recovery folder, in
 * which `lockholm init` puts copies of the seal, the root access keys and the secret files of the settings.
 *
 * The folder is usually in a safe, where the server cannot see it. So every holder of the seal counts as
 * keeping the folder, and the folder counts as up to date. credentials.ts covers a folder that is still on
 * the machine.
 */

import { FIRST_ACCOUNT, rootArn } from '../../../../base/ids.ts';
import { assumed, withBasis } from '../../../../custody/basis.ts';
import { partiesIn } from '../../../../custody/defaults.ts';
import { CLEAR, type Fact, type FactOf, factsOfKind } from '../../../../custody/facts.ts';
import { credentialName, KEPT_RECOVERY_FOLDER, SEAL, SLOT_HOLDERS } from '../../../../custody/names.ts';
import { ADMINISTRATOR } from '../../../platform/auth/administrator.ts';
import type { FileSecret } from '../../../settings/path-facts.ts';
import type { Credentials, Machine } from '../../sources/index.ts';
import { type AccessPeriod, exposures } from '../shared/exposures.ts';

/** Whether the folder has a copy of each secret file. Each setting states that as its `recoveryFiles`. */
const isCopied: Readonly<Record<FileSecret, boolean>> = {
  'bucket-credentials': true,
  'database-password': true,
  'volume-host-key': true,
  'key-host-key': false,
  'init-material': false,
};

/**
 * Returns the access keys that the folder may have: those of the first account's root user, and those of the
 * root user and the first administrator of the company's account.
 */
export function accessKeysInRecoveryFolder(
  { hasRecoveryFolder, companyAccounts = [] }: Machine,
  credentials: readonly Credentials[],
): readonly Credentials[] {
  if (!hasRecoveryFolder) return [];
  return credentials.filter(({ account, principal }) =>
    companyAccounts.includes(account)
      ? principal === rootArn(account) || principal === `arn:aws:iam::${account}:user/${ADMINISTRATOR}`
      : principal === rootArn(FIRST_ACCOUNT),
  );
}

interface Context {
  readonly machine: Machine;
  /** The active access keys. */
  readonly credentials: readonly Credentials[];
  readonly accessPeriods: readonly AccessPeriod[];
}

/** Returns the parties that have the seal's file. Those who can only open one of its slots do not. */
const keepersIn = (holders: readonly FactOf<'holder'>[]): readonly string[] =>
  partiesIn(holders.filter(({ party, secret }) => secret === SEAL && party !== SLOT_HOLDERS));

/**
 * Returns the facts about the secrets in the folder, and about its present and former keepers. `facts` are
 * the other facts about the evaluated data, and MUST include those about the secret files.
 */
export function recoveryFolderFacts(
  { machine, credentials, accessPeriods }: Context,
  facts: readonly Fact[],
): readonly Fact[] {
  if (!machine.hasRecoveryFolder) return [];
  const inFolder = [
    ...accessKeysInRecoveryFolder(machine, credentials).map(({ account, created }) => ({
      secret: credentialName(account),
      time: created,
    })),
    // The age of a secret file is not known.
    ...Object.entries(isCopied).flatMap(([secret, isThere]) => (isThere ? { secret, time: 0 } : [])),
  ];
  // The other facts mention a secret only if it leads to the evaluated data.
  const relevant = new Set(factsOfKind(facts, 'stored').map(({ secret }) => secret));
  const secrets = inFolder.filter(({ secret }) => relevant.has(secret));
  if (secrets.length === 0) return [];
  const place = KEPT_RECOVERY_FOLDER;
  const keepersOf = ({ people, holdersAtWorst }: AccessPeriod) =>
    keepersIn([...people.each('holder'), ...holdersAtWorst]);
  return [
    ...withBasis(
      assumed('whoever keeps the seal keeps the recovery folder, with all its secrets'),
      ...keepersIn(factsOfKind(facts, 'holder')).map((party) => ({ fact: 'reader', party, place }) as const),
      ...secrets.map(({ secret }) => ({ fact: 'stored', secret, place, under: CLEAR }) as const),
    ),
    ...secrets.flatMap(({ secret, time }) =>
      exposures(secret, [{ begin: { time, entry: '' } }], accessPeriods, keepersOf),
    ),
  ];
}
