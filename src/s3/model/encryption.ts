/**
 * Selects the encryption of a new object from the request headers and the bucket's default, and formats the
 * encryption headers of responses (S3 user guide, "Protecting data with encryption").
 */

import type { Call } from '@lockholm/base/aws/call';
import type { HttpHead } from '@lockholm/base/net/http-head';
import { malformedXml, type XmlElement, type XmlNode } from '@lockholm/platform/api/rest-xml/xml';
import type { S3, S3Call, SupportedHeaders } from '../dependencies.ts';
import { invalidArgument, notImplemented } from '../errors.ts';
import { customerKeyHeaders, hasCustomerKey } from './customer-key.ts';
import type { EncryptionChoice, ObjectEncryption } from './encryption-choice.ts';
import { bucketArn, CONTEXT_KEY, objectArn } from './names.ts';
import { RequestedKey } from './requested-key.ts';
import type { BucketEncryption, ObjectRow, StoredBucket } from './rows.ts';

const SSE = 'x-amz-server-side-encryption';
export const KEY_ID = `${SSE}-aws-kms-key-id`;
const CONTEXT = `${SSE}-context`;
const BUCKET_KEY = `${SSE}-bucket-key-enabled`;
/**
 * Dual-layer encryption. The inner layer is under a KMS key, and the outer layer under the key that the
 * server manages for SSE-S3.
 */
const DSSE = 'aws:kms:dsse';

export const encryptionHeaders: SupportedHeaders = {
  [SSE]: 'any',
  [KEY_ID]: 'any',
  [CONTEXT]: 'any',
  [BUCKET_KEY]: 'any',
  ...customerKeyHeaders,
};

type Context = Readonly<Record<string, string>>;

/** The encryption that a request asks for. */
export interface RequestedEncryption {
  /** Absent if the bucket's default applies. */
  readonly encryption?: ObjectEncryption;
  readonly context?: Context;
  /** Absent if the bucket's default applies. */
  readonly bucketKey?: boolean;
}

/** Returns the requested encryption of the object `key`, falling back on the bucket's default. */
export function chooseEncryption(
  asked: RequestedEncryption,
  bucket: StoredBucket,
  key: string,
  call: S3Call,
  s3: Pick<S3, 'findKeyArn'>,
): EncryptionChoice {
  const { context } = asked;
  const byDefault = bucket.value.encryption;
  const bucketKey = asked.bucketKey ?? byDefault.bucketKey ?? false;
  const encryption = { ...(asked.encryption ?? byDefault), bucketKey };
  if (encryption.algorithm === 'AES256' || encryption.algorithm === 'SSE-C') return { encryption, context };
  const name = encryption.key ?? MANAGED_KEY;
  const isOmitted = asked.encryption === undefined || encryption.key === undefined;
  const arn = usesBucketKey(encryption) ? bucketArn(bucket.id) : objectArn(bucket.id, key);
  const resolve = () => s3.findKeyArn(call, name, { ...context, [CONTEXT_KEY]: arn });
  return { encryption, context, requestedKey: new RequestedKey(name, isOmitted, resolve) };
}

/** Whether the S3 Bucket Keys option applies. S3 ignores the option under DSSE-KMS. */
export const usesBucketKey = ({ algorithm, bucketKey }: ObjectEncryption): boolean =>
  bucketKey === true && algorithm !== DSSE;

export const MANAGED_KEY = 'alias/aws/s3';

/** Parses the encryption headers. Throws InvalidArgument if they are invalid or contradict each other. */
export function requestedEncryption(head: HttpHead): RequestedEncryption {
  const algorithm = head.get(SSE);
  const key = head.get(KEY_ID);
  const context = head.get(CONTEXT);
  const bucketKey = parseBucketKey(head.get(BUCKET_KEY));
  if (hasCustomerKey(head) && algorithm !== undefined) throw incompatible(algorithm);
  if (algorithm !== 'aws:kms' && algorithm !== DSSE) {
    if (algorithm !== undefined && algorithm !== 'AES256') throw unknownAlgorithm(algorithm);
    const [name, value] = key !== undefined ? [KEY_ID, key] : [CONTEXT, context];
    // Refuse a key id instead of ignoring it. An ignored id would still satisfy a policy that requires that
    // key.
    if (value !== undefined) throw needsKms(name, value);
    if (hasCustomerKey(head)) return { encryption: { algorithm: 'SSE-C' } };
    return algorithm === undefined ? bucketKey : { ...bucketKey, encryption: { algorithm } };
  }
  const encryption = { algorithm, ...(key !== undefined && { key }) } as const;
  return { ...bucketKey, encryption, ...(context !== undefined && { context: parseContext(context) }) };
}

function parseBucketKey(text: string | undefined): Pick<RequestedEncryption, 'bucketKey'> {
  if (text === undefined) return {};
  const value = text.toLowerCase();
  if (value !== 'true' && value !== 'false')
    throw invalidArgument('The header must be true or false.', BUCKET_KEY, text);
  return { bucketKey: value === 'true' };
}

const incompatible = (algorithm: string) =>
  invalidArgument(
    'Server Side Encryption with Customer provided key is incompatible with the encryption method specified',
    SSE,
    algorithm,
  );

const needsKms = (name: string, value: string) =>
  invalidArgument(
    `Server Side Encryption with AWS KMS managed key requires HTTP header ${SSE} : aws:kms`,
    name,
    value,
  );

function unknownAlgorithm(algorithm: string) {
  if (algorithm === 'aws:fsx') return notImplemented(`${SSE}: ${algorithm}`);
  return invalidArgument('The encryption method specified is not supported', SSE, algorithm);
}

/** Parses a base64-encoded JSON object with string values. */
function parseContext(text: string): Context {
  const wrong = () =>
    invalidArgument('The header is not a base64-encoded JSON object with string values.', CONTEXT, text);
  let value: unknown;
  try {
    value = JSON.parse(Buffer.from(text, 'base64').toString('utf8'));
  } catch {
    throw wrong();
  }
  if (typeof value !== 'object' || value === null || Array.isArray(value)) throw wrong();
  if (!Object.values(value).every((each) => typeof each === 'string')) throw wrong();
  return value as Context;
}

/**
 * Returns the client's encryption context with the ARN added. Throws InvalidArgument if it already has
 * another ARN.
 */
export function encryptionContextWithArn(arn: string, given: Context | undefined): Context {
  const own = given?.[CONTEXT_KEY];
  if (own !== undefined && own !== arn)
    throw invalidArgument(
      `The ${CONTEXT_KEY} in the encryption context does not match the ARN that S3 uses for the object.`,
      CONTEXT,
      own,
    );
  return { ...given, [CONTEXT_KEY]: arn };
}

/** Returns the response header that echoes the client's encryption context after a write. */
export const contextReply = ({ context }: RequestedEncryption): readonly string[] =>
  context === undefined ? [] : [CONTEXT, Buffer.from(JSON.stringify(context)).toString('base64')];

/**
 * Returns the response headers that describe an object's encryption. It returns none for SSE-C, whose headers
 * echo the request instead.
 */
export function encryptionReply({ wrap }: Pick<ObjectRow, 'wrap'>): readonly string[] {
  if (wrap.by === 'customer') return [];
  if (wrap.by === 's3-root') return [SSE, 'AES256'];
  const algorithm = wrap.outer === undefined ? 'aws:kms' : DSSE;
  return [SSE, algorithm, KEY_ID, wrap.keyArn, ...(wrap.of === 'bucket' ? [BUCKET_KEY, 'true'] : [])];
}

/**
 * Returns the headers with which an upload would request this encryption, for evaluating policy conditions.
 */
export const encryptionConditions = (encryption: BucketEncryption): Readonly<Record<string, string>> => ({
  [SSE]: encryption.algorithm,
  ...(encryption.algorithm !== 'AES256' && encryption.key !== undefined && { [KEY_ID]: encryption.key }),
});

const RULE_MEMBERS = ['ApplyServerSideEncryptionByDefault', 'BucketKeyEnabled', 'BlockedEncryptionTypes'];

/**
 * Parses the body of PutBucketEncryption. The KMS key is not validated until it is used. An empty rule
 * selects the defaults of a new bucket.
 */
export function parseBucketEncryption(document: XmlNode): BucketEncryption {
  const rule = document
    .only('Rule')
    .one('Rule')
    ?.only(...RULE_MEMBERS);
  if (rule === undefined) throw malformedXml();
  const more = {
    ...(rule.one('BucketKeyEnabled')?.token.toLowerCase() === 'true' && { bucketKey: true }),
    ...(allowsCustomerKeys(rule.one('BlockedEncryptionTypes')) && { allowsCustomerKeys: true as const }),
  };
  const byDefault = rule.one('ApplyServerSideEncryptionByDefault')?.only('SSEAlgorithm', 'KMSMasterKeyID');
  if (byDefault === undefined) return { algorithm: 'AES256', ...more };
  const algorithm = byDefault.one('SSEAlgorithm')?.token;
  const key = byDefault.one('KMSMasterKeyID')?.token;
  if (algorithm === 'aws:kms' || algorithm === DSSE)
    return { algorithm, ...(key !== undefined && key !== '' && { key }), ...more };
  if (algorithm !== 'AES256') throw malformedXml();
  if (key !== undefined) {
    const message =
      'a KMSMasterKeyID is not applicable if the default sse algorithm is not aws:kms or aws:kms:dsse';
    throw invalidArgument(message, 'ApplyServerSideEncryptionByDefault');
  }
  return { algorithm, ...more };
}

/**
 * Whether `BlockedEncryptionTypes` allows SSE-C. It does only if the list is present and contains only
 * `NONE`.
 */
function allowsCustomerKeys(blocked: XmlNode | undefined): boolean {
  const types = (blocked?.only('EncryptionType').all('EncryptionType') ?? []).map(({ token }) => token);
  if (!types.every((type) => type === 'SSE-C' || type === 'NONE')) throw malformedXml();
  return types.length > 0 && !types.includes('SSE-C');
}

/** Returns the body of a GetBucketEncryption response. */
export const bucketEncryptionXml = (encryption: BucketEncryption): XmlElement => ({
  Rule: {
    BucketKeyEnabled: String(encryption.bucketKey ?? false),
    ApplyServerSideEncryptionByDefault: {
      SSEAlgorithm: encryption.algorithm,
      ...(encryption.algorithm !== 'AES256' &&
        encryption.key !== undefined && { KMSMasterKeyID: encryption.key }),
    },
    BlockedEncryptionTypes: { EncryptionType: encryption.allowsCustomerKeys ? 'NONE' : 'SSE-C' },
  },
});

/** Throws InvalidArgument for Signature Version 2, which S3 refuses for objects under KMS keys. */
export function checkKmsSignature({ signature }: Pick<Call, 'signature'>): void {
  if (signature?.isVersion2)
    throw invalidArgument(
      'Requests specifying Server Side Encryption with AWS KMS managed keys require AWS Signature Version 4.',
      'Authorization',
      'null',
    );
}
