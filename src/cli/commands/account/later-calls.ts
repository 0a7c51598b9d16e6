/** Formats the calls that a restore to an earlier time has undone, for `lockholm account resume`. */

import type { LaterCall } from '@lockholm/backup/restore';
import { OPERATOR_ACCOUNT } from '@lockholm/base/ids';

/** The calls on objects. They are only counted, because listing them would bury the revocations. */
const CONTENT_CALLS: ReadonlySet<string> = new Set([
  'AbortMultipartUpload',
  'AdoptCiphertext',
  'CompleteMultipartUpload',
  'CopyObject',
  'CreateMultipartUpload',
  'DeleteObject',
  'DeleteObjects',
  'ExpireObjects',
  'PostObject',
  'PutObject',
  'RekeyObjects',
  'UploadPart',
  'UploadPartCopy',
]);

/**
 * Yields a line for each call of the account or the operator, and then the totals for objects. Lines are not
 * escaped.
 */
export async function* describeLaterCalls(lines: AsyncIterable<string>, id: string): AsyncGenerator<string> {
  const counts = new Map<string, number>();
  for await (const line of lines) {
    const { account, time, name, resources, parameters } = JSON.parse(line) as LaterCall;
    if (account !== id && account !== OPERATOR_ACCOUNT) continue;
    if (CONTENT_CALLS.has(name)) counts.set(name, (counts.get(name) ?? 0) + 1);
    else yield [time, name, ...resources, ...(parameters ? [JSON.stringify(parameters)] : [])].join(' ');
  }
  if (counts.size > 0) yield `Objects: ${[...counts].map(([name, count]) => `${count} ${name}`).join(', ')}`;
}
