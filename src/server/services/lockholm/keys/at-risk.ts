/**
 * Finds the *keys at risk*: KMS keys that are about to be lost, although stored data or callers still need
 * them. The result is derived from the current state, so a warning ends when its cause does.
 */

import { describeRisk, hasStoredData } from '../../../../base/aws/keys-at-risk.ts';
import type { KeyAtRisk, ListKeysAtRiskResponse } from '../../../../base/aws/shapes/lockholm.ts';
import { DAY_MS } from '../../../../base/clock.ts';
import type { AccountId } from '../../../../base/ids.ts';
import { yieldIfDue } from '../../../../base/scheduling/time-slice.ts';
import { accountTable } from '../../../platform/auth/accounts.ts';
import { ignoreDamage } from '../../../platform/database/damage.ts';
import type { Rows } from '../../../platform/database/rows-contract.ts';
import { scanAllPastDamage } from '../../../platform/database/scan-all.ts';
import type { Platform } from '../../../platform/service/platform.ts';
import {
  arnOf,
  isAcknowledged,
  type KeyLoss,
  type KeyRecord,
  type Kms,
  keyTable,
  pendingLoss,
} from '../../kms/index.ts';
import { findStoredData } from './stored-data.ts';

export interface RiskParts extends Pick<Platform, 'rows' | 'clock'> {
  readonly kms: Kms;
  readonly lastRefusedUse: Platform['audit']['lastRefusedUse'];
}

/** For how long a caller's attempt counts as a sign that the key is still needed. */
const RECENT_MS = 7 * DAY_MS;
const MAX_LISTED = 1000;
const MAX_WARNINGS = 10;

/** The facts about a key that the search keeps in memory. They omit its policy, which can be large. */
interface Candidate extends Pick<KeyRecord, 'account' | 'region' | 'id' | 'created'> {
  readonly arn: string;
  readonly loss: KeyLoss;
  readonly isIntended: boolean;
}

type NeededKey = Candidate & Pick<KeyAtRisk, 'StoredData' | 'LastAttempt'>;

export interface KeyWarnings {
  readonly warnings: readonly string[];
  /** The number of accounts with a loss that is not acknowledged. */
  readonly accounts: number;
}

/** Returns the keys at risk of an account, the most urgent first. */
export async function findKeysAtRisk(parts: RiskParts, account: AccountId): Promise<ListKeysAtRiskResponse> {
  const { needed, Unreadable } = await findNeededKeys(parts, account);
  const Keys = await Array.fromAsync(needed.slice(0, MAX_LISTED), (key) => describeLoss(key, parts.kms));
  return { Keys, Omitted: needed.length - Keys.length, Unreadable };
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
  const warnings = await Array.fromAsync(shown, async ({ key }) => {
    const risk = await describeLoss(key, parts.kms);
    return `${describeRisk(risk, parts.clock.now())} To keep the key: ${risk.Command}`;
  });
  if (risks.length > MAX_WARNINGS)
    warnings.push('More keys are at risk. To list those of an account: lockholm key list --at-risk');
  return { warnings, accounts: byAccount.size };
}

/** Returns the keys at risk, the most urgent first. Data that cannot be checked counts as present. */
async function findNeededKeys(parts: RiskParts, account: AccountId | undefined) {
  const { candidates, Unreadable } = await findCandidates(parts, account === undefined ? '' : `${account}/`);
  const dataUnder = await findStoredData(
    parts.rows,
    candidates.map(({ arn }) => arn),
  );
  const needed: NeededKey[] = [];
  for (const key of candidates.sort(byUrgency)) {
    await yieldIfDue();
    const StoredData = dataUnder(key.arn);
    const LastAttempt = await recentAttempt(key, parts);
    if (hasStoredData(StoredData) !== 'no' || LastAttempt !== undefined)
      needed.push({ ...key, StoredData, LastAttempt });
  }
  return { needed, Unreadable };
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
    const { account, region, id, created } = key;
    candidates.push({
      account,
      region,
      id,
      created,
      arn: arnOf(key),
      loss,
      isIntended: isAcknowledged(key, loss),
    });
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
  const aliases = (await kms.aliases.allOfKey(key, id).catch(ignoreDamage)) ?? [];
  const remedy = { deletion: `enable ${id}`, expiry: `reimport ${id} FILE --expires-in 365` }[loss.cause];
  return {
    KeyArn: key.arn,
    Aliases: aliases.map(({ value }) => value.name),
    Cause: loss.cause,
    Date: loss.date,
    KeyMaterialId: loss.materialId,
    StoredData: key.StoredData,
    LastAttempt: key.LastAttempt,
    Command: `lockholm key ${remedy} --region ${region}`,
    IsAcknowledged: key.isIntended,
  };
}
