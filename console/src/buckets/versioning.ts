/** Reads a bucket's versioning state, which decides whether a deletion or an overwrite can be undone. */
import { isAccessDenied } from '../api/error.ts';
import { childText, s3 } from '../api/s3.ts';

/** `Unknown` means that the user may not read the state. */
export type Versioning = 'Off' | 'Enabled' | 'Suspended' | 'Unknown';

export async function getVersioning(bucket: string, signal?: AbortSignal): Promise<Versioning> {
  try {
    const { xml } = await s3({ method: 'GET', bucket, query: { versioning: '' } }, { signal });
    return (childText(xml, 'Status') ?? 'Off') as Versioning;
  } catch (error) {
    if (isAccessDenied(error)) return 'Unknown';
    throw error;
  }
}

/** Rejects if the state differs from the one whose consequences a dialog has described. */
export async function requireVersioning(
  bucket: string,
  described: Versioning,
  signal?: AbortSignal,
): Promise<void> {
  if (described !== 'Unknown' && (await getVersioning(bucket, signal)) !== described)
    throw new Error("The bucket's versioning has changed. Close this dialog and start again.");
}

/** What happens to an object's content when the object is deleted or replaced. */
export const consequences: Record<Versioning, string> = {
  Enabled:
    'This can be undone under Show versions. The bucket keeps earlier versions until you or a lifecycle rule delete them.',
  Off: 'This cannot be undone, because versioning is off.',
  Suspended:
    'Versioning is suspended, so any version of these objects with the ID null is lost, even if it is not the current one. That cannot be undone. Other versions are kept.',
  Unknown:
    'Assume that this cannot be undone. You lack the permission s3:GetBucketVersioning, so the console cannot tell whether the bucket keeps versions.',
};
