/** Builds the table that compares the encryption options, with its conclusion and assumptions. */

import { type CompareEncryptionResponse, optionIdValues } from '@lockholm/base/aws/shapes/lockholm/custody';
import { capitalize, joinWords } from '@lockholm/custody-rules/party-names';
import { prices } from '@lockholm/custody-rules/prices';
import { HARDWARE_ASSUMPTION } from '@lockholm/custody-rules/server-vocabulary';
import { isUndeclared } from '@lockholm/custody-rules/set-up-text';
import { type Comparison, EXPORT_HOURS, toApiRating } from '../../evaluate/results.ts';
import { SEIZED_WHILE_RUNNING } from '../notes/caveats.ts';
import { KEY_HOST_ASSUMPTIONS, PROTECTS_ONLY_KEYS } from '../words/key-host.ts';

/** What every comparison assumes. terminal/comparison.ts has a summary, which MUST match. */
export const SIMULATED: readonly string[] = [
  'The comparison assumes that each key is new, and that only your own account may use it. It assumes that you have the only other copy of an imported key.',
  'It assumes that HSMs are unlocked. HSMs on the server have their secrets saved there, as after lockholm key-store create on that machine. The secrets of your own HSMs are on neither machine.',
  'It assumes that a machine of your own stands on your own premises. A data centre that houses it could take its disks, and counts as a provider.',
  'Anyone with no declared jurisdiction is subject to every jurisdiction.',
  `Lockholm charges nothing. The prices are AWS’s list prices of ${prices.key.read} for us-east-1, without requests, storage and your own hardware. An export also costs $${(EXPORT_HOURS * prices.hsm.usd).toFixed(2)} once.`,
];

const WITH_KEY_HOST = [
  ...KEY_HOST_ASSUMPTIONS.map((clause) => `The answers assume that ${clause}.`),
  PROTECTS_ONLY_KEYS,
];

const WITH_HARDWARE = `The answers about the hardware HSM assume that ${HARDWARE_ASSUMPTION}.`;

const NO_SAFE_OPTION =
  'In this deployment, no encryption option is known to prevent access by the provider and governments.';

export function comparisonTable(comparison: Comparison): Omit<CompareEncryptionResponse, 'Warnings'> {
  const { audience, parties, rows } = comparison;
  return {
    Account: audience.account,
    SetUp: audience.setUp,
    Parties: parties.map(({ actor, name, role }) => ({ Actor: actor, Name: name, Role: role })),
    Options: rows.map(({ id, subject, name, about, steps, usd, ratings }) => ({
      Id: id,
      Subject: subject,
      Name: name,
      About: about,
      Steps: steps,
      MonthlyCents: Math.round(usd * 100),
      Ratings: ratings.map(toApiRating),
    })),
    Conclusion: conclusionOf(comparison),
    Supposed: [
      ...SIMULATED,
      ...(audience.hasKeyHost ? WITH_KEY_HOST : []),
      ...(audience.hardware === undefined ? [] : [WITH_HARDWARE]),
    ],
  };
}

/**
 * Returns the conclusion, which names the easiest option that keeps out the provider and all governments
 * while the data is in use.
 */
function conclusionOf({ audience, safe, seizing, keepsKey, identityProviders }: Comparison): string {
  if (isUndeclared(audience.setUp))
    return 'You have not yet declared who runs this server, so the answers assume the worst case: a provider runs it, and every government can order that provider.';
  if (safe === undefined)
    return identityProviders.length === 0
      ? NO_SAFE_OPTION
      : `${NO_SAFE_OPTION} Even on your own premises, ${joinWords(identityProviders)} can sign in as any of your users, and a government can order that. To prevent it, also run your own identity provider.`;
  const seizure = `${capitalize(joinWords(seizing))} can seize a server on your premises and read the data, unless the server needs people to unseal it and stores no credentials.`;
  if (safe.id === optionIdValues[0] && seizing.length > 0)
    return `No provider can read new data without your cooperation, even with default encryption. ${seizure} For existing data, see the answer for each key and bucket.`;
  if (safe.id === optionIdValues[0])
    return `No provider or government can read new data without your cooperation, even with default encryption. The remaining risks are an attacker with root and a stolen server. ${SEIZED_WHILE_RUNNING} For existing data, see the answer for each key and bucket.`;
  const guard = safe.id === 'own-server' ? ', and secure that machine' : '';
  const partly =
    keepsKey && keepsKey !== safe
      ? ` A smaller step, “${keepsKey.name}”, stops the provider and governments from obtaining the key, but not from reading the data.`
      : '';
  return `To prevent the provider and governments from reading your data without your cooperation, choose “${safe.name}”${guard}.${seizing.length > 0 ? ` ${seizure}` : ''}${partly}`;
}
