/**
 * The parts of the custody report and its answers that concern a reported theft of the server's seal and
 * data: what stays exposed, and the checklist of remaining steps. remaining.ts has the items for each
 * account, and this file adds those for the server.
 */

import { toIsoTime } from '@lockholm/custody-rules/basis';
import { isYes } from '@lockholm/custody-rules/levels';
import { bucketName, PAST_ATTACKER } from '@lockholm/custody-rules/names';
import { getAuthorityKeyHash } from '@lockholm/platform/auth/stored-authority-row';
import { findPendingRenewal } from '@lockholm/platform/database/pending-renewal';
import type { TheftParts } from '../../collect/index.ts';
import { stolenPresharedKeys } from '../../collect/state.ts';
import type { FoundSubject } from '../../collect/subjects.ts';
import type { NextStep } from '../advise/next-step.ts';
import type { TheftReport } from '../model/report.ts';
import type { Standing } from '../rate/level-rater.ts';
import { findRemaining } from './remaining.ts';
import { type ChecklistItem, findOwnerToContact } from './securing.ts';

/**
 * The steps that replace a stolen CA. The item disappears from the checklist once the server has restarted,
 * so the CLI's error for an untrusted certificate repeats the remaining steps.
 */
const REPLACE_AUTHORITY = [
  'lockholm admin ca replace',
  'Restart the server. It creates a new CA, which clients refuse until they have it.',
  'If lockholm init made the server: cp DATA_FOLDER/tls/ca.pem RECOVERY_FOLDER/ca.pem',
  'Give DATA_FOLDER/tls/ca.pem to every tenant and application, in place of the stolen CA.',
  'For a profile: cp ca.pem "$(aws configure get ca_bundle --profile PROFILE)"',
];

/** Converts a checklist item from the API's form to the report's, whose members are in lower case. */
const lowerItem = (account: string, { Kind, Name, Why, Impact, Steps }: ChecklistItem) => ({
  account,
  kind: Kind,
  name: Name,
  why: [Why, ...Impact].join(' '),
  steps: Steps,
});

export async function theftReport(parts: TheftParts): Promise<TheftReport> {
  const { theft, accounts } = parts.stolen;
  const owners = await Array.fromAsync(accounts, ({ id }) => findOwnerToContact(parts, id));
  const remaining = [...(await findOnServer(parts)), ...owners.flat()].map((item) => lowerItem('', item));
  for (const { id: account } of accounts)
    for (const item of await findRemaining({ ...parts, account })) remaining.push(lowerItem(account, item));
  const until = theft.rotated === undefined ? 'the rotation of the seal' : toIsoTime(theft.rotated);
  return {
    reported: toIsoTime(theft.reported),
    permanently:
      `Everything that the server stored before ${until} stays exposed permanently, and so does what the thief has read since. ` +
      'It can also sign as the server’s log, and test guesses of imported key material.',
    remaining,
  };
}

/**
 * Returns the items that only the operator can fix. Tenants see them too, because their data depends on them.
 */
async function findOnServer({ rows, machine, stolen }: TheftParts): Promise<readonly ChecklistItem[]> {
  const { theft } = stolen;
  const items: ChecklistItem[] = [];
  const add = (Name: string, Why: string, Impact: readonly string[], ...Steps: readonly string[]) =>
    items.push({ Kind: 'server', Name, Why, Impact, Steps });
  for (const { host, why, steps } of stolenPresharedKeys(machine, stolen.before))
    add(
      `pre-shared key of ${host}`,
      why,
      ['That machine serves no account until it has the new key.'],
      ...steps,
    );
  if (theft.rotated === undefined)
    add(
      'seal',
      'The stolen seal is still in use, so the thief can open every new secret.',
      [],
      'lockholm seal show',
    );
  else if (theft.authority !== undefined && theft.authority === (await getAuthorityKeyHash(rows)))
    add(
      'certificate authority',
      'The thief has the key of the authority of --tls auto, and can pose as the server.',
      ['The clients of all accounts cannot connect until they have the new CA.'],
      ...REPLACE_AUTHORITY,
    );
  if (theft.rotated !== undefined && (await findPendingRenewal(rows)) !== undefined)
    add('renewal', 'The server still uses some of its stolen secrets for new data.', [], 'lockholm status');
  return items;
}

/**
 * Replaces an answer's next step with the checklist items for the key or data in question, if the reported
 * theft is the reason for the answer. No better answer is promised then, because the attacker keeps the
 * stolen copy.
 */
export async function withTheftAdvice(
  nextStep: NextStep,
  parts: TheftParts | undefined,
  found: FoundSubject,
  { actor, level, evaluation }: Standing,
): Promise<NextStep> {
  const hasSecret = evaluation.world.each('holder').some(({ party }) => party === PAST_ATTACKER);
  const isReason =
    actor.id === PAST_ATTACKER || (actor.parties.includes(PAST_ATTACKER) && nextStep.kind !== 'change');
  if (parts === undefined || !isYes(level) || !hasSecret || !isReason) return nextStep;
  return {
    kind: 'recover-from-theft',
    ...(await stepsFor(parts, found)),
    isDisk: found.disk !== undefined,
  };
}

async function stepsFor(parts: TheftParts, found: FoundSubject) {
  const { name, account, keys, bucketKeys = [] } = found;
  const only = [
    name,
    ...keys.map(({ nameInFacts }) => nameInFacts),
    ...bucketKeys.map(({ bucket }) => bucketName(bucket.id)),
  ];
  const items = [
    ...(await findOnServer(parts)),
    ...(await findOwnerToContact(parts, account)),
    ...(await findRemaining({ ...parts, account, only })),
  ];
  // Skip suspicious permissions, because securing the account shows them and asks which of them to keep.
  const listed = items.filter(({ Kind }) => Kind !== 'permission');
  return {
    impact: [...new Set(listed.flatMap(({ Impact }) => Impact))],
    steps: [...new Set(listed.flatMap(({ Steps }) => Steps))],
  };
}
