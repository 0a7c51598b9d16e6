/** Finds what still depends on other keys after `lockholm key rekey`, and until when. */
import * as kms from '../../base/aws/shapes/kms.ts';
import { ApiFailure } from '../api-client.ts';
import type { CopyPlan } from './copy.ts';
import { documentOf, HOLD, headOf, KEY_ID, listVersions, type Scope, textOf, UNTIL } from './objects.ts';

/** The versions under one other key. */
export interface Remaining {
  /** A key ARN, `SSE-S3`, or words for a key that could not be read. */
  readonly Key: string;
  Current: number;
  Older: number;
  Retained: number;
  /** The end of the longest retention, in ISO 8601. */
  RetainedUntil?: string;
  OnLegalHold: number;
}

/** Lists the versions again, so that objects which were written during the run are counted too. */
export async function findRemaining(
  { api, keyArn }: CopyPlan,
  scope: Scope,
  onVersion: () => void,
): Promise<readonly Remaining[]> {
  const byKey = new Map<string, Remaining>();
  for await (const version of listVersions(api, scope)) {
    onVersion();
    const head = await headOf(api, version.isLatest ? { ...version, versionId: undefined } : version).catch(
      (error: unknown): Record<string, string> => {
        if (error instanceof ApiFailure) return { [KEY_ID]: 'an unknown key' };
        throw error;
      },
    );
    const Key = String(head?.[KEY_ID] ?? 'SSE-S3');
    if (head === undefined || Key === keyArn) continue;
    const counts = byKey.get(Key) ?? { Key, Current: 0, Older: 0, Retained: 0, OnLegalHold: 0 };
    byKey.set(Key, counts);
    counts[version.isLatest ? 'Current' : 'Older'] += 1;
    if (head[HOLD] === 'ON') counts.OnLegalHold += 1;
    const until = String(head[UNTIL]);
    if (!(Date.parse(until) > Date.now())) continue;
    counts.Retained += 1;
    if (until > (counts.RetainedUntil ?? '')) counts.RetainedUntil = until;
  }
  return [...byKey.values()];
}

export const remainingLines = ({
  Key,
  Current,
  Older,
  Retained,
  RetainedUntil,
  OnLegalHold,
}: Remaining): readonly string[] => [
  `Still under ${Key}:`,
  ...(Current === 0 ? [] : [`  current objects: ${Current}, until this command succeeds for them`]),
  ...(Older === 0 ? [] : [`  older versions: ${Older}, until you or a lifecycle rule delete them`]),
  ...(Retained === 0 ? [] : [`  locked: ${Retained}, the last until ${RetainedUntil}`]),
  ...(OnLegalHold === 0 ? [] : [`  on legal hold: ${OnLegalHold}, until it is lifted`]),
];

/** Whether new objects get the key by default. False if the caller may not find out. */
export async function isDefaultKey({ api, keyArn }: CopyPlan, bucket: string): Promise<boolean> {
  try {
    const document = await documentOf(api, { bucket }, 'encryption', 'ServerSideEncryptionConfiguration');
    const KeyId = textOf(document?.one('Rule')?.one('ApplyServerSideEncryptionByDefault'), 'KMSMasterKeyID');
    return KeyId !== '' && (await api.call(kms, 'DescribeKey', { KeyId })).KeyMetadata?.Arn === keyArn;
  } catch (error) {
    if (error instanceof ApiFailure) return false;
    throw error;
  }
}
