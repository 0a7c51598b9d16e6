import { bucketName } from '@lockholm/custody-rules/names';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { disksUnder } from '../shared/disks.ts';
import type { KeyHistory } from '../shared/key-history.ts';
import type { Question } from '../shared/question.ts';
import { bucketGate, type Gate, keyGate, relativeGates } from './gates.ts';

/**
 * Returns the resources whose policies control who can read the question's data under one key. That is
 * usually the key itself. But an SSE-S3 root key has no policy, and the policy of an AWS managed key allows
 * the whole account. For those keys, the bucket or the volume controls access.
 */
export async function gatesOfKey(rows: Rows, key: KeyHistory, question: Question): Promise<readonly Gate[]> {
  const { record, nameInFacts } = key;
  const { subject, disk, relatives = [], bucketKeys = [], earlier = [] } = question;
  if (disk && (record === undefined || record.manager === 'AWS'))
    return relativeGates(disk, disksUnder(key, relatives));
  const isDefaultEncryption = record?.manager === 'AWS' && bucketKeys[0]?.account === record.account;
  if (record !== undefined && !isDefaultEncryption) return [await keyGate(rows, record)];
  const gates = await Array.fromAsync(question.isEmptied ? [] : bucketKeys, ({ bucket }) => {
    const prefix = `${bucketName(bucket.id)}/`;
    const isSingleObject = 'object' in subject && subject.object.startsWith(prefix);
    return bucketGate(rows, bucket, isSingleObject ? subject.object.slice(prefix.length) : undefined);
  });
  // A copied object records only its source bucket, so access to any object of that bucket counts.
  const conditions = ['if that bucket still has the source of this copy'];
  for (const { under, servedBy } of earlier)
    if (servedBy && under?.key.nameInFacts === nameInFacts)
      gates.push({ ...(await bucketGate(rows, servedBy)), conditions });
  return gates.map((gate) =>
    isDefaultEncryption && gate.account === record.account ? { ...gate, isPrivate: true } : gate,
  );
}
