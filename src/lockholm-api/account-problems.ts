/** The entries of ListProblems that are found for the caller's account, and so do not come from the monitor. */

import { describeRisk, UNCHECKED_RESOURCES } from '@lockholm/base/aws/keys-at-risk';
import type { ListedProblem, ListKeysAtRiskResponse } from '@lockholm/base/aws/shapes/lockholm';
import type { AccountId } from '@lockholm/base/ids';
import { counted } from '@lockholm/base/text/counted';
import { listAccounts } from '@lockholm/platform/auth/accounts';
import { findUnsecuredAccounts, getTheft } from '@lockholm/platform/auth/theft';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { remedyOf } from './keys/at-risk.ts';
import type { Parts } from './operation.ts';
import { lockholmProblems } from './problems.ts';

const KEY_AT_RISK = 'KeyAtRisk';
const MAX_RISKS = 5;
const TELL_OPERATOR = 'Tell the server’s operator.';

const entry = (Kind: string, Summary: string, Detail: string, Advice: string): ListedProblem => ({
  Kind,
  Alert: Kind,
  Level: 'warning',
  Summary,
  Detail,
  Advice,
  Count: 1,
  IsNotice: false,
});

export function describeRisks(
  { Keys, Omitted }: ListKeysAtRiskResponse,
  now: number,
): readonly ListedProblem[] {
  const { level, summary } = lockholmProblems.kinds[KEY_AT_RISK];
  const common = { Kind: KEY_AT_RISK, Alert: KEY_AT_RISK, Level: level, Summary: summary, IsNotice: false };
  const open = Keys.filter(({ IsAcknowledged }) => !IsAcknowledged);
  // Acknowledged losses are listed last. So if the list has one, all omitted losses are acknowledged too.
  const more = open.slice(MAX_RISKS).length + (open.length === Keys.length ? Omitted : 0);
  const Advice = '`lockholm key list --at-risk` lists the keys at risk.';
  return [
    ...open.slice(0, MAX_RISKS).map((risk) => ({
      ...common,
      Advice,
      Count: 1,
      Detail: `${describeRisk(risk, now)} ${remedyOf(risk)}`,
      Key: risk,
    })),
    ...(more === 0
      ? []
      : [
          {
            ...common,
            Advice,
            Count: more,
            Detail: `${counted(more, 'more key is', 'more keys are')} at risk.`,
          },
        ]),
  ];
}

/** Returns an entry if a check has failed, so that no view claims that there are no problems. */
export function describeUnchecked(
  { Unreadable, IsIncomplete }: ListKeysAtRiskResponse,
  areStoresUnreadable: boolean,
): readonly ListedProblem[] {
  const details = [
    ...(Unreadable > 0 ? [`${counted(Unreadable, 'key is', 'keys are')} damaged.`] : []),
    ...(IsIncomplete ? [UNCHECKED_RESOURCES] : []),
    ...(areStoresUnreadable ? ['The state of the key stores and HSMs cannot be read.'] : []),
  ];
  const summary = 'Some checks could not be made.';
  return details.length === 0 ? [] : [entry('CheckFailed', summary, details.join(' '), TELL_OPERATOR)];
}

export const describeMissingBackup = (detail: string | undefined): readonly ListedProblem[] =>
  detail === undefined
    ? []
    : [entry('KeysNotBackedUp', 'Your keys are not safely backed up.', detail, TELL_OPERATOR)];

/** Checks the backup of the server's keys, and that of each of the account's clusters. */
export async function findMissingBackups(
  { cloudHsm: { clusters, images }, live }: Parts,
  account: AccountId,
): Promise<readonly ListedProblem[]> {
  const ofServer = images.whyNotBackedUp(undefined);
  const found = [...describeMissingBackup(ofServer)];
  for (const region of live.current.regions)
    for await (const { value: cluster } of clusters.intact({ account, region })) {
      const reason = cluster.state === 'ACTIVE' ? images.whyNotBackedUp(cluster) : undefined;
      if (reason !== undefined && reason !== ofServer)
        found.push(...describeMissingBackup(`${cluster.id}: ${reason}`));
    }
  return found;
}

/** Returns an entry if credentials that were reported stolen still exist in `account`, or else in any. */
export async function findUnsecured(rows: Rows, account?: AccountId): Promise<readonly ListedProblem[]> {
  if ((await getTheft(rows)) === undefined) return [];
  const accounts = (await listAccounts(rows)).filter(({ id }) => account === undefined || id === account);
  const { size } = (await findUnsecuredAccounts(rows, accounts)).ids;
  if (size === 0) return [];
  const detail = `${counted(size, 'account is', 'accounts are')} not secured.`;
  const advice =
    'Each account’s root runs `lockholm account secure`. See docs/operations/incident-response.md.';
  const summary = 'The server’s seal and data were reported stolen.';
  return [{ ...entry('AccountNotSecured', summary, detail, advice), Level: 'critical', Count: size }];
}
