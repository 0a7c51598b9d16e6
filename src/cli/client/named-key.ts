/**
 * Creates a KMS key with an alias, and resumes an interrupted creation. The alias is created last, so
 * applications never find a key that is half set up.
 */
import { rm } from 'node:fs/promises';
import { keySpecs } from '@lockholm/base/aws/key-specs';
import * as kms from '@lockholm/base/aws/shapes/kms';
import * as lockholm from '@lockholm/base/aws/shapes/lockholm';
import { assertDefined } from '@lockholm/base/ids';
import { wrapText } from '@lockholm/base/text/text-layout';
import { readState, writeState } from '../installation/user-state.ts';
import { Failure } from '../terminal/failure.ts';
import { recordChange } from '../terminal/partial-changes.ts';
import type { ApiClient } from './api-client.ts';
import { commandLine, type Target, withTarget } from './command-line.ts';
import { ignoreError, showStep, type TaskResult, withTaskLock } from './task.ts';

export type Key = kms.KeyMetadata;

export interface KeyPlan {
  readonly alias: string;
  readonly request: Pick<
    kms.CreateKeyRequest,
    'Origin' | 'CustomKeyStoreId' | 'XksKeyId' | 'Description' | 'KeySpec' | 'KeyUsage'
  >;
  /** Set if `complete` lets KMS refuse any material that an existing key has not had before. */
  readonly onlyReimports?: true;
  /** Replaces the plain call of CreateKey, such as to add a key policy. */
  create?(request: kms.CreateKeyRequest): Promise<kms.CreateKeyResponse>;
  /**
   * Finishes the key's setup, and MUST be safe to repeat. If `isNew` is false, the key already had the alias,
   * and may be in use.
   */
  complete(key: Key, isNew: boolean): Promise<void>;
}

/** Returns the metadata of the key that an alias, an ID or an ARN names. */
export const describeKey = async (api: ApiClient, KeyId: string): Promise<Key> =>
  assertDefined((await api.call(kms, 'DescribeKey', { KeyId })).KeyMetadata, 'key');

export const usabilityOf = async (api: ApiClient, { Arn, KeyId }: Key): Promise<lockholm.KeyUsability> =>
  (await api.call(lockholm, 'DescribeKeyUsability', { KeyId: Arn ?? KeyId })).Usability;

/** Returns the words that complete "The key is", such as `Enabled` or `unusable (HSMs locked)`. */
export const stateText = (
  { KeyState = 'Enabled' }: Key,
  { IsUsable, Reason }: lockholm.KeyUsability,
): string => (IsUsable ? KeyState : `unusable (${Reason})`);

/** Returns the lines that say what to do about an unusable key. A usable key has none. */
export const adviceOn = (
  { Advice, Command }: lockholm.KeyUsability,
  { region: _, ...target }: Target,
): readonly string[] => [
  ...(Advice === undefined ? [] : wrapText(Advice, 100)),
  ...(Command?.split('\n') ?? []).map((line) => `  ${withTarget(line, target)}`),
];

const findKey = async (api: ApiClient, KeyId: string): Promise<Key | undefined> =>
  (await api.call(kms, 'DescribeKey', { KeyId }).catch(ignoreError('NotFoundException')))?.KeyMetadata;

export const aliasTaken = (alias: string, difference: string): Failure =>
  new Failure(
    `${alias} exists, but ${difference}. Nothing was changed. Choose another alias, or change the key with aws kms.`,
  );

/** Returns why the key is not what was requested, or undefined if it is. */
function differenceOf(
  key: Key,
  {
    Origin,
    CustomKeyStoreId,
    XksKeyId,
    Description,
    KeySpec = 'SYMMETRIC_DEFAULT',
    KeyUsage = 'ENCRYPT_DECRYPT',
  }: KeyPlan['request'],
): string | undefined {
  if (key.Origin !== Origin) return `its origin is ${key.Origin}`;
  if (key.CustomKeyStoreId !== CustomKeyStoreId) return 'it is in another key store';
  if (key.XksKeyConfiguration?.Id !== XksKeyId) return 'it has another external key';
  if (key.KeySpec !== KeySpec) return `its spec is ${key.KeySpec}`;
  if (key.KeyUsage !== KeyUsage) return `its usage is ${key.KeyUsage}`;
  if (Description !== undefined && key.Description !== Description)
    return `its description is not "${Description}"`;
  return key.KeyState === 'PendingDeletion' ? 'it is pending deletion' : undefined;
}

/**
 * Creates the key unless its alias exists. Rejects with a Failure if the alias names a key of another kind.
 */
export const createNamedKey = (api: ApiClient, plan: KeyPlan): Promise<TaskResult> =>
  withTaskLock(api, plan.alias, async (progressFile) => {
    const { alias, request } = plan;
    const named = await findKey(api, alias);
    const difference = named && differenceOf(named, request);
    if (difference !== undefined) throw aliasTaken(alias, difference);
    // Refuse an existing key that awaits its first import. This command never leaves an alias on such a key,
    // so another user may have created it, with a policy that would give that user access to the imported
    // material. Only a key that rotates reports whether it has had material, so KMS checks the others.
    const kmsChecks = plan.onlyReimports && !keySpecs[request.KeySpec ?? 'SYMMETRIC_DEFAULT'].rotates;
    if (named?.Origin === 'EXTERNAL' && named.CurrentKeyMaterialId === undefined && !kmsChecks)
      throw aliasTaken(alias, 'it is an empty key that was created in another way');
    if (named !== undefined) await plan.complete(named, false);
    const key = named ?? (await setUpKey(api, plan, progressFile));
    await rm(progressFile, { force: true });
    const done = (await findKey(api, key.KeyId)) ?? key;
    const Usability = await usabilityOf(api, done);
    return {
      data: { AliasName: alias, KeyMetadata: done, Usability },
      text: `${alias} ${named === undefined ? 'was created' : 'exists'}, and is ${stateText(done, Usability)}: ${done.Arn}`,
      subject: done.Arn ?? done.KeyId,
    };
  });

async function setUpKey(api: ApiClient, plan: KeyPlan, progressFile: string): Promise<Key> {
  const key = await resumeOrCreate(api, plan, progressFile);
  const { KeyId } = key;
  recordChange(
    `The key ${KeyId}`,
    `has no alias yet. Run the command again to finish it, or delete it: ${commandLine(api.target, 'key', 'delete', KeyId)}`,
  );
  await writeState(progressFile, { KeyId });
  await plan.complete(key, true);
  // Stop suggesting deletion from here on. If only the response of CreateAlias is lost, the key has its alias
  // and may be in use, so deleting it would be unsafe.
  recordChange(`The key ${KeyId}`, 'may have no alias yet. Run the command again to finish it.');
  await api.call(kms, 'CreateAlias', { AliasName: plan.alias, TargetKeyId: KeyId });
  recordChange(`The key ${KeyId}`, `was created as ${plan.alias}.`);
  return key;
}

async function resumeOrCreate(
  api: ApiClient,
  { request, create }: KeyPlan,
  progressFile: string,
): Promise<Key> {
  const progress = await readState<{ KeyId: string }>(progressFile);
  const unfinished = progress && (await findKey(api, progress.KeyId));
  if (unfinished !== undefined && differenceOf(unfinished, request) === undefined) {
    showStep(`Continuing with the key ${unfinished.KeyId}`);
    return unfinished;
  }
  showStep('Creating the key');
  const { KeyMetadata } = await (create?.(request) ?? api.call(kms, 'CreateKey', request));
  return assertDefined(KeyMetadata, 'new key');
}
