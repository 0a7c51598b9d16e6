/**
 * The `buckets` section of an init file, which lists the resources that a server creates when it starts. This
 * section declares buckets and their initial objects. The section is applied through ordinary S3 operations,
 * and applying it again is safe.
 */

import { statSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { RestXmlError } from '@lockholm/platform/api/rest-xml/error';
import type { XmlElement } from '@lockholm/platform/api/rest-xml/xml';
import { writeXml } from '@lockholm/platform/api/rest-xml/xml';
import { type InitCalls, ignoreErrors } from '@lockholm/platform/service/init/calls';
import {
  isDifferentPolicy,
  listOfTags,
  newTags,
  type ShownTag,
} from '@lockholm/platform/service/init/compare';
import type { InitSection } from '@lockholm/platform/service/init/section';
import { members, policy, policyProblems, region, tags } from '@lockholm/platform/service/init/section';
import Type, { type Static } from 'typebox';
import type { S3Document } from './requests/internal-request.ts';
import { internalRequest } from './requests/internal-request.ts';

const object = Type.Object(
  {
    key: Type.String({ minLength: 1 }),
    text: Type.Optional(Type.String()),
    base64: Type.Optional(Type.String({ pattern: '^[A-Za-z0-9+/]*={0,2}$' })),
    file: Type.Optional(Type.String({ description: 'A path from the folder of this file.' })),
    'content-type': Type.Optional(Type.String()),
  },
  { ...members, description: 'An object that is stored if there is none with its key.' },
);

const bucket = Type.Object(
  {
    name: Type.String(),
    region,
    encryption: Type.Optional(
      Type.Object(
        {
          key: Type.String({ description: 'An alias, id or ARN of a KMS key.' }),
          'bucket-key': Type.Optional(Type.Boolean()),
        },
        { ...members, description: 'SSE-KMS for new objects. Default: SSE-S3.' },
      ),
    ),
    versioning: Type.Optional(Type.Boolean()),
    policy: Type.Optional(policy('The bucket policy.')),
    tags,
    objects: Type.Optional(Type.Array(object)),
  },
  members,
);

type InitBucket = Static<typeof bucket>;
type InitObject = Static<typeof object>;

export const sections: readonly InitSection<InitBucket>[] = [
  {
    name: 'buckets',
    item: bucket,
    secrets: [],
    devOnly: {},
    files: ({ objects = [] }) => objects.flatMap(({ file }) => file ?? []),
    *problems({ policy, objects = [] }, at, folder) {
      yield* policyProblems([...at, 'policy'], policy, 'resource');
      for (const [i, { text, base64, file }] of objects.entries()) {
        const path = [...at, 'objects', `${i}`];
        if ([text, base64, file].filter((given) => given !== undefined).length !== 1)
          yield { path, message: `${path.join('.')} needs one of text, base64 and file` };
        else if (file !== undefined && !isFile(resolve(folder, file)))
          yield {
            path: [...path, 'file'],
            message: `${path.join('.')}: there is no file ${resolve(folder, file)}`,
          };
      }
    },
    async apply(item, calls, { each, folder, wasApplied }) {
      await applyBucket(item, calls, wasApplied);
      await each('objects', item.objects, (one) => applyObject(item.name, one, folder, calls));
    },
  },
];

const isFile = (path: string): boolean => statSync(path, { throwIfNoEntry: false })?.isFile() ?? false;

/** Creates the bucket if it is missing, then applies its encryption, versioning, tags and policy. */
async function applyBucket(wanted: InitBucket, calls: InitCalls, wasApplied: boolean): Promise<void> {
  const place = `/${encodeURIComponent(wanted.name)}`;
  // If another account owns the bucket name, try to create the bucket anyway, because that gives the clearer
  // error.
  if ((await ignoreErrors(['NoSuchBucket', 'AccessDenied'], send(calls, 'HEAD', place))) === undefined) {
    // S3 takes no location constraint for us-east-1.
    const isFirst = calls.region === 'us-east-1';
    const where = writeXml('CreateBucketConfiguration', { LocationConstraint: calls.region });
    await send(calls, 'PUT', place, isFirst ? undefined : Buffer.from(where));
  }
  await applyEncryption(place, wanted, calls);
  if (wanted.versioning !== undefined) await applyVersioning(place, wanted.versioning, calls);
  if (wanted.tags !== undefined) await applyTags(place, wanted.tags, calls);
  await applyPolicy(place, wanted, calls, wasApplied);
}

async function applyEncryption(place: string, { encryption }: InitBucket, calls: InitCalls): Promise<void> {
  if (encryption === undefined) return;
  const rule = {
    ApplyServerSideEncryptionByDefault: { SSEAlgorithm: 'aws:kms', KMSMasterKeyID: encryption.key },
    BucketKeyEnabled: String(encryption['bucket-key'] ?? false),
  };
  const { xml } = await send(calls, 'GET', `${place}?encryption`);
  const { BlockedEncryptionTypes: _, ...shown } = (xml?.[1].Rule ?? {}) as XmlElement;
  if (!isDifferentPolicy(rule, JSON.stringify(shown))) return;
  const document = writeXml('ServerSideEncryptionConfiguration', { Rule: rule });
  await send(calls, 'PUT', `${place}?encryption`, Buffer.from(document));
}

async function applyVersioning(place: string, isWanted: boolean, calls: InitCalls): Promise<void> {
  const { xml } = await send(calls, 'GET', `${place}?versioning`);
  if ((xml?.[1].Status === 'Enabled') === isWanted) return;
  const Status = isWanted ? 'Enabled' : 'Suspended';
  const document = writeXml('VersioningConfiguration', { Status });
  await send(calls, 'PUT', `${place}?versioning`, Buffer.from(document));
}

/** S3 replaces all tags at once, so existing tags that the file does not mention are sent again. */
async function applyTags(
  place: string,
  wanted: NonNullable<InitBucket['tags']>,
  calls: InitCalls,
): Promise<void> {
  const found = await ignoreErrors(['NoSuchTagSet'], send(calls, 'GET', `${place}?tagging`));
  const { Tag = [] } = (found?.xml?.[1].TagSet ?? {}) as { readonly Tag?: ShownTag | readonly ShownTag[] };
  const shown = [Tag].flat() as readonly ShownTag[];
  if (newTags(wanted, shown).length === 0) return;
  const all = { ...Object.fromEntries(shown.map(({ Key, Value }) => [Key, Value])), ...wanted };
  const document = writeXml('Tagging', { TagSet: { Tag: listOfTags(all).map((tag) => ({ ...tag })) } });
  await send(calls, 'PUT', `${place}?tagging`, Buffer.from(document));
}

/**
 * The conditions of a file that `wasApplied` are not checked again. Refusing one of them would leave the bucket
 * without the policy's other Denies.
 */
async function applyPolicy(
  place: string,
  { policy }: InitBucket,
  calls: InitCalls,
  wasApplied: boolean,
): Promise<void> {
  if (policy === undefined) return;
  const found = await ignoreErrors(['NoSuchBucketPolicy'], send(calls, 'GET', `${place}?policy`));
  if (found?.json !== undefined && !isDifferentPolicy(policy, found.json)) return;
  const body = Buffer.from(JSON.stringify(policy));
  await send(calls, 'PUT', `${place}?policy`, body, {}, { wasApplied }).catch(rethrowWithDetail);
}

/** Adds the invalid part of a policy to the message. S3 names it only in the element Detail. */
function rethrowWithDetail(error: unknown): never {
  if (!(error instanceof RestXmlError) || error.facts.elements?.Detail === undefined) throw error;
  throw new RestXmlError(error.status, error.code, `${error.message}: ${error.facts.elements.Detail}`);
}

/**
 * Stores an object unless it exists, because the program under test may have changed it. `file` is relative
 * to `folder`.
 */
async function applyObject(
  bucket: string,
  { key, text, base64, file, 'content-type': type }: InitObject,
  folder: string,
  calls: InitCalls,
): Promise<void> {
  const place = `/${encodeURIComponent(bucket)}/${key.split('/').map(encodeURIComponent).join('/')}`;
  if ((await ignoreErrors(['NoSuchKey', 'NotFound'], send(calls, 'HEAD', place))) !== undefined) return;
  const content =
    file === undefined
      ? Buffer.from(base64 ?? text ?? '', base64 === undefined ? 'utf8' : 'base64')
      : await readFile(resolve(folder, file));
  await send(calls, 'PUT', place, content, type === undefined ? {} : { 'content-type': type });
}

/**
 * Calls the S3 operation that the HTTP method and `target` (a path and query) select. The call fails if the
 * bucket belongs to another account, regardless of the bucket policy. `added` extends the decoded input.
 */
async function send(
  calls: InitCalls,
  method: 'GET' | 'HEAD' | 'PUT',
  target: string,
  body?: Buffer,
  headers?: Readonly<Record<string, string>>,
  added?: object,
): Promise<S3Document> {
  const owner = { 'x-amz-expected-bucket-owner': calls.account };
  const { name, input } = await internalRequest(method, target, body, { ...headers, ...owner });
  return calls.call<S3Document>(`s3.${name}`, { ...input, input: Object.assign(input.input ?? {}, added) });
}
