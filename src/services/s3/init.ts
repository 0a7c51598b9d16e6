/** Buckets of an init file, with their first objects. */
import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import type { XmlElement } from '../../platform/api/rest-xml/xml.ts';
import { writeXml } from '../../platform/api/rest-xml/xml.ts';
import { type InitCalls, ignoreErrors } from '../../platform/service/init/calls.ts';
import { isDifferentPolicy, listOfTags, newTags, type ShownTag } from '../../platform/service/init/compare.ts';
import type { InitBucket, InitObject } from '../../operator/init/schema.ts';

/** Creates the bucket if it is missing, then applies its encryption, versioning, tags and policy. */
export async function applyBucket(wanted: InitBucket, calls: InitCalls): Promise<void> {
  const place = `/${encodeURIComponent(wanted.name)}`;
  // If another account has the name, the attempt to create the bucket gives the clearer error.
  if ((await ignoreErrors(['NoSuchBucket', 'AccessDenied'], calls.s3('HEAD', place))) === undefined) {
    const isFirst = calls.region === 'us-east-1';
    const where = writeXml('CreateBucketConfiguration', { LocationConstraint: calls.region });
    await calls.s3('PUT', place, isFirst ? undefined : Buffer.from(where));
  }
  await applyEncryption(place, wanted, calls);
  if (wanted.versioning !== undefined) await applyVersioning(place, wanted.versioning, calls);
  if (wanted.tags !== undefined) await applyTags(place, wanted.tags, calls);
  await applyPolicy(place, wanted, calls);
}

async function applyEncryption(place: string, { encryption }: InitBucket, calls: InitCalls): Promise<void> {
  if (encryption === undefined) return;
  const rule = {
    ApplyServerSideEncryptionByDefault: { SSEAlgorithm: 'aws:kms', KMSMasterKeyID: encryption.key },
    BucketKeyEnabled: String(encryption['bucket-key'] ?? false),
  };
  const { xml } = await calls.s3('GET', `${place}?encryption`);
  const { BlockedEncryptionTypes: _, ...shown } = (xml?.[1].Rule ?? {}) as XmlElement;
  if (!isDifferentPolicy(rule, JSON.stringify(shown))) return;
  const document = writeXml('ServerSideEncryptionConfiguration', { Rule: rule });
  await calls.s3('PUT', `${place}?encryption`, Buffer.from(document));
}

async function applyVersioning(place: string, isWanted: boolean, calls: InitCalls): Promise<void> {
  const { xml } = await calls.s3('GET', `${place}?versioning`);
  if ((xml?.[1].Status === 'Enabled') === isWanted) return;
  const Status = isWanted ? 'Enabled' : 'Suspended';
  const document = writeXml('VersioningConfiguration', { Status });
  await calls.s3('PUT', `${place}?versioning`, Buffer.from(document));
}

/** S3 replaces all tags at once, so existing tags that the file does not mention are sent again. */
async function applyTags(
  place: string,
  wanted: NonNullable<InitBucket['tags']>,
  calls: InitCalls,
): Promise<void> {
  const found = await ignoreErrors(['NoSuchTagSet'], calls.s3('GET', `${place}?tagging`));
  const { Tag = [] } = (found?.xml?.[1].TagSet ?? {}) as { readonly Tag?: ShownTag | readonly ShownTag[] };
  const shown = [Tag].flat() as readonly ShownTag[];
  if (newTags(wanted, shown).length === 0) return;
  const all = { ...Object.fromEntries(shown.map(({ Key, Value }) => [Key, Value])), ...wanted };
  const document = writeXml('Tagging', { TagSet: { Tag: listOfTags(all).map((tag) => ({ ...tag })) } });
  await calls.s3('PUT', `${place}?tagging`, Buffer.from(document));
}

async function applyPolicy(place: string, { policy }: InitBucket, calls: InitCalls): Promise<void> {
  if (policy === undefined) return;
  const found = await ignoreErrors(['NoSuchBucketPolicy'], calls.s3('GET', `${place}?policy`));
  if (found?.json === undefined || isDifferentPolicy(policy, found.json))
    await calls.s3('PUT', `${place}?policy`, Buffer.from(JSON.stringify(policy)));
}

/**
 * Stores an object unless it exists, because the program under test may have changed it. `file` is relative to
 * `folder`.
 */
export async function applyObject(
  bucket: string,
  { key, text, base64, file, 'content-type': type }: InitObject,
  folder: string,
  calls: InitCalls,
): Promise<void> {
  const place = `/${encodeURIComponent(bucket)}/${key.split('/').map(encodeURIComponent).join('/')}`;
  if ((await ignoreErrors(['NoSuchKey', 'NotFound'], calls.s3('HEAD', place))) !== undefined) return;
  const content =
    file === undefined
      ? Buffer.from(base64 ?? text ?? '', base64 === undefined ? 'utf8' : 'base64')
      : await readFile(resolve(folder, file));
  await calls.s3('PUT', place, content, type === undefined ? {} : { 'content-type': type });
}
