/**
 * Finds the *keys at risk*: KMS keys that are about to be lost, although stored data or callers still need
 * them. The result is derived from the current state, so a warning ends when its cause does.
 *
 * An account is warned about its own keys, and about the *foreign* keys (those of other accounts) that its
 * resources depend on. Of a foreign key it learns only the ARN, and the cause and date of the loss.
 */

import { describeRisk, foreignKeyAdvice, hasStoredData } from '@lockholm/base/aws/keys-at-risk';
import type { KeyAtRisk, ListKeysAtRiskResponse } from '@lockholm/base/aws/shapes/lockholm';
import { DAY_MS } from '@lockholm/base/clock';
import { type AccountId, accountInArn } from '@lockholm/base/ids';
import { yieldIfDue } from '@lockholm/base/scheduling/time-slice';
import {
  arnOf,
  isAcknowledged,
  type KeyLoss,
  type KeyRecord,
  type Kms,
  keyTable,
  pendingLoss,
  readKey,
} from '@lockholm/kms';
import { accountTable, getAccount } from '@lockholm/platform/auth/accounts';
import { ignoreDamage } from '@lockholm/platform/database/damage';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { scanAllPastDamage } from '@lockholm/platform/database/scan-all';
import type { Platform } from '@lockholm/platform/service/platform';
import type { OwnerFinding } from '@lockholm/platform/service/problems';
import { keyPolicyNames } from '../access-review/external-permissions.ts';
import { type FoundData, findStoredData } from './stored-data.ts';

export interface RiskParts extends Pick<Platform, 'rows' | 'clock'> {
  readonly kms: Kms;
  readonly lastRefusedUse: Platform['audit']['lastRefusedUse'];
}

/** For how long a caller's attempt counts as a sign that the key is still needed. */
const RECENT_MS = 7 * DAY_MS;
export const MAX_LISTED = 1000;
const MAX_WARNINGS = 10;

/** The facts about a key that the search keeps in memory. They omit its policy, which can be large. */
interface Candidate extends Pick<KeyRecord, 'account' | 'region' | 'id' | 'created'> {
  readonly arn: string;
  readonly loss: KeyLoss;
  readonly isIntended: boolean;
  readonly isForeign: boolean;
}

type NeededKey = Candidate & Pick<KeyAtRisk, 'StoredData' | 'LastAttempt'>;

export interface KeyWarnings {
  readonly warnings: readonly OwnerFinding[];
  /** The number of accounts with a loss that is not acknowledged. */
  readonly accounts: number;
}

/** Returns the keys at risk of an account, the most urgent first. */
export async function findKeysAtRisk(parts: RiskParts, account: AccountId): Promise<ListKeysAtRiskResponse> {
  const { needed, ...gaps } = await findNeededKeys(parts, account);
  const Keys = await Array.fromAsync(needed.slice(0, MAX_LISTED), (key) => describeLoss(key, parts.kms));
  return { Keys, Omitted: needed.length - Keys.length, ...gaps };
}

/**
 * Returns the warnings about the most urgent keys at risk of one account, or of all. The accounts take turns,
 * so that one account's keys cannot displace those of the others.
 */
export async function findKeyWarnings(parts: RiskParts, account?: AccountId): Promise<KeyWarnings> {
  const risks = (await findNeededKeys(parts, account)).needed.filter(({ isIntended }) => !isIntended);
  const byAccount = Map.groupBy(risks, (key) => key.account);
  const shown = [...byAccount.values()]
    .flatMap((keys) => keys.slice(0, MAX_WARNINGS).map((key, turn) => ({ key, turn })))
    .sort((a, b) => a.turn - b.turn)
    .slice(0, MAX_WARNINGS);
  const warnings: OwnerFinding[] = await Array.fromAsync(shown, async ({ key }) => {
    const risk = await describeLoss(key, parts.kms);
    const detail = `${describeRisk(risk, parts.clock.now())} ${remedyOf(risk)}`;
    return { detail, owner: { account: key.account } };
  });
  if (risks.length > MAX_WARNINGS)
    warnings.push({
      detail: 'More keys are at risk. To list those of an account: lockholm key list --at-risk',
    });
  return { warnings, accounts: byAccount.size };
}

export const remedyOf = (risk: KeyAtRisk): string =>
  risk.Command === undefined ? foreignKeyAdvice(risk) : `To keep the key: ${risk.Command}`;

/** Returns the keys at risk, the most urgent first. Data that cannot be checked counts as present. */
async function findNeededKeys(parts: RiskParts, account: AccountId | undefined) {
  const { candidates, Unreadable } = await findCandidates(parts, account === undefined ? '' : `${account}/`);
  if (account === undefined && candidates.length === 0)
    return { needed: [], Unreadable, IsIncomplete: false };
  const data = await findStoredData(parts, account);
  const foreign = account && (await findForeignKeys(parts, account, data));
  const needed = [...(foreign?.needed ?? [])];
  for (const key of candidates) {
    await yieldIfDue();
    const StoredData = await data.under(key.arn);
    const LastAttempt = await recentAttempt(key, parts);
    if (hasStoredData(StoredData) !== 'no' || LastAttempt !== undefined)
      needed.push({ ...key, StoredData, LastAttempt });
  }
  return {
    needed: needed.sort(byUrgency),
    Unreadable: Unreadable + (foreign?.Unreadable ?? 0),
    IsIncomplete: data.isIncomplete,
  };
}

/** Returns the foreign keys at risk that the account's resources, in `data`, depend on. */
export async function findForeignKeys({ rows, clock }: RiskParts, account: AccountId, data: FoundData) {
  const { acknowledgedLosses = [] } = (await getAccount(rows, account).catch(ignoreDamage)) ?? {};
  const acknowledged = new Map(acknowledgedLosses.map((loss) => [loss.keyArn, loss]));
  const needed: NeededKey[] = [];
  let Unreadable = 0;
  for (const arn of data.keys.filter((each) => accountInArn(each) !== account)) {
    await yieldIfDue();
    const key = await readKey(rows, arn).then(
      (row) => row?.value,
      (error) => ignoreDamage(error) ?? ('damaged' as const),
    );
    if (key === 'damaged') Unreadable += 1;
    if (key === undefined || key === 'damaged') continue;
    const loss = await findLoss(rows, key, clock.now());
    if (loss === undefined) continue;
    // Anybody can name a key as a bucket's default, so that alone must not reveal the key's state.
    if (!data.hasUsed(arn) && !(await keyPolicyNames(rows, key, account))) continue;
    const { cause, date } = acknowledged.get(arn) ?? {};
    const isIntended = cause === loss.cause && date === loss.date;
    needed.push({ ...factsOf(key), loss, isIntended, isForeign: true, StoredData: await data.under(arn) });
  }
  return { needed, Unreadable };
}

function factsOf(key: KeyRecord) {
  const { account, region, id, created } = key;
  return { account, region, id, created, arn: arnOf(key) };
}

/**
 * Returns the key's pending loss. The grace period after a suspension postpones a deletion, but no expiry.
 */
export async function findLoss(rows: Rows, key: KeyRecord, time: number): Promise<KeyLoss | undefined> {
  const loss = pendingLoss(key, time);
  if (loss?.cause !== 'deletion' || loss.date === undefined) return loss;
  const account = await rows.get(accountTable, key.account).catch(ignoreDamage);
  return { ...loss, date: Math.max(loss.date, account?.value.deletionsHeldUntil ?? 0) };
}

async function findCandidates({ rows, clock }: RiskParts, prefix: string) {
  const candidates: Candidate[] = [];
  let Unreadable = 0;
  for await (const { value: key } of scanAllPastDamage(rows, keyTable, prefix)) {
    if (key === undefined) Unreadable += 1;
    const loss = key && (await findLoss(rows, key, clock.now()));
    if (key === undefined || loss === undefined) continue;
    candidates.push({ ...factsOf(key), loss, isIntended: isAcknowledged(key, loss), isForeign: false });
  }
  return { candidates, Unreadable };
}

const dueOf = ({ loss }: Candidate): number => loss.date ?? Number.MAX_SAFE_INTEGER;
const byUrgency = (a: Candidate, b: Candidate): number =>
  Number(a.isIntended) - Number(b.isIntended) || dueOf(a) - dueOf(b);

/**
 * Returns when an authorized caller last tried to use the key, if that was recent. Successful uses count
 * only for an expiry, because those of a key that is pending deletion precede the decision to delete it.
 */
async function recentAttempt(
  { arn, loss, created }: Candidate,
  parts: RiskParts,
): Promise<number | undefined> {
  const used = loss.cause === 'expiry' ? (await parts.kms.lastUsage(arn)).last?.time : undefined;
  const time = Math.max(used ?? 0, (await parts.lastRefusedUse(arn)) ?? 0);
  return time >= Math.max(created, parts.clock.now() - RECENT_MS) ? time : undefined;
}

async function describeLoss(key: NeededKey, kms: Kms): Promise<KeyAtRisk> {
  const { id, region, loss } = key;
  const risk = {
    KeyArn: key.arn,
    Aliases: [],
    Cause: loss.cause,
    Date: loss.date,
    StoredData: key.StoredData,
    IsAcknowledged: key.isIntended,
  };
  if (key.isForeign) return risk;
  const aliases = (await kms.aliases.allOfKey(key, id).catch(ignoreDamage)) ?? [];
  const remedy = { deletion: `enable ${id}`, expiry: `reimport ${id} FILE --expires-in 365` }[loss.cause];
  return {
    ...risk,
    Aliases: aliases.map(({ value }) => value.name),
    KeyMaterialId: loss.materialId,
    LastAttempt: key.LastAttempt,
    Command: `lockholm key ${remedy} --region ${region}`,
  };
}
