/**
 * Looks up any resource whose type, in its service's definition, is marked as encrypted under KMS keys. The
 * custody report evaluates such a resource like an S3 object under those keys.
 */

import { SubjectError } from '@lockholm/custody-rules/subject-name';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { parseResourceArn } from '@lockholm/platform/service/resource';
import { encryptedTypes } from '../../sources/index.ts';
import type { FoundSubject } from '../shared/found-subject.ts';
import type { KeyHistory } from '../shared/key-history.ts';
import { kmsKeyHistory } from '../shared/key-history.ts';
import { keyNameOf, resolveMaterial } from '../shared/objects.ts';

/**
 * Looks up a resource. Returns undefined if `arn` is not of such a type. Rejects with SubjectError if the
 * resource does not exist or is not encrypted.
 */
export async function findResource(rows: Rows, arn: string): Promise<FoundSubject | undefined> {
  for (const type of encryptedTypes) {
    const at = parseResourceArn(type, arn);
    if (at === undefined || type.encryptedUnder === 'none') continue;
    const found = await type.find(rows, at);
    if (found === undefined) throw new SubjectError(`there is no resource ${arn}`);
    const under = await Array.fromAsync(type.encryptedUnder.of(found.value), ({ keyArn, materialId }) =>
      resolveMaterial(rows, { material: materialId || keyArn, key: keyNameOf(keyArn), objects: 1 }),
    );
    if (under.length === 0) throw new SubjectError(`${arn} is not encrypted under a KMS key`);
    const histories = await Array.fromAsync(under, ({ key }) => key && kmsKeyHistory(rows, key));
    const keys = distinctKeys(histories.filter((key) => key !== undefined));
    const materials = under.map(({ material }) => material);
    return {
      kind: 'resource',
      name: arn,
      account: at.account,
      aliases: [],
      subject: { object: arn },
      keys,
      materials,
      under,
    };
  }
  return undefined;
}

export const distinctKeys = (keys: readonly KeyHistory[]): readonly KeyHistory[] => [
  ...new Map(keys.map((key) => [key.nameInFacts, key])).values(),
];
