/**
 * Verifies a request body against the digests that the client declares: Content-MD5, and one checksum in a
 * header or trailer. Also formats checksums for responses.
 */
import type { HttpHead } from '@lockholm/base/net/http-head';
import type { RestXmlError } from '@lockholm/platform/api/rest-xml/error';
import type { XmlElement } from '@lockholm/platform/api/rest-xml/xml';
import {
  type Algorithm,
  algorithms,
  type BodyDigests,
  createBodyDigester,
  type RequestedDigests,
  sizes,
} from '../content/digests.ts';
import type { SupportedHeaders } from '../dependencies.ts';
import type { Checksum, ChecksumKind } from '../envelope/manifest.ts';
import { badDigest, invalidDigest, invalidRequest } from '../errors.ts';

const PREFIX = 'x-amz-checksum-';
/** The header in which SDKs announce the checksum algorithm. */
const NAMED = 'x-amz-sdk-checksum-algorithm';
const names = ['CRC32', 'CRC32C', 'CRC64NVME', 'SHA1', 'SHA256'] as const;

export const checksumHeaders: SupportedHeaders = {
  ...Object.fromEntries(algorithms.map((name) => [PREFIX + name, 'any' as const])),
  'x-amz-checksum-type': ['FULL_OBJECT'],
  [NAMED]: names,
  // minio-go sends this header along with a checksum. It is accepted and ignored here, because S3 uses it
  // only in operations that compute a new checksum.
  'x-amz-checksum-algorithm': 'any',
};

export interface BodyChecks {
  /** Base64. */
  readonly md5?: string;
  /** `value` comes from a header. It is absent if the checksum follows in a trailer. */
  readonly checksum?: { readonly algorithm: Algorithm; readonly value?: string };
}

/**
 * Parses the declared digests. `trailer` is the name of the announced trailer, if any. Throws InvalidDigest
 * or InvalidRequest.
 */
export function bodyChecks(head: HttpHead, trailer?: string): BodyChecks {
  const md5 = head.get('content-md5');
  if (md5 !== undefined && Buffer.from(md5, 'base64').length !== 16)
    throw invalidDigest('The Content-MD5 you specified was invalid.');
  const given = algorithms.filter((name) => head.get(PREFIX + name) !== undefined);
  const trailing = trailer === undefined ? undefined : trailingAlgorithm(trailer);
  if (given.length + (trailing === undefined ? 0 : 1) > 1)
    throw invalidRequest(
      'Expecting a single x-amz-checksum- header. Multiple checksum Types are not allowed.',
    );
  const algorithm = given[0] ?? trailing;
  if (algorithm !== undefined && (head.get(NAMED)?.toLowerCase() ?? algorithm) !== algorithm)
    throw invalidRequest(`Value for ${NAMED} header is invalid.`);
  const value = given[0] && head.get(PREFIX + given[0]);
  if (value !== undefined) checkForm(given[0] as Algorithm, value);
  return {
    ...(md5 !== undefined && { md5 }),
    ...(algorithm !== undefined && { checksum: { algorithm, ...(value !== undefined && { value }) } }),
  };
}

function trailingAlgorithm(trailer: string): Algorithm {
  const found = algorithms.find((name) => PREFIX + name === trailer);
  if (found === undefined)
    throw invalidRequest('The value specified in the x-amz-trailer header is not supported');
  return found;
}

function checkForm(algorithm: Algorithm, value: string): void {
  const bytes = Buffer.from(value, 'base64');
  if (bytes.length !== sizes[algorithm] || bytes.toString('base64') !== value)
    throw invalidRequest(`Value for ${PREFIX}${algorithm} header is invalid.`);
}

export const wrongChecksum = (algorithm: string): RestXmlError =>
  badDigest(`The ${algorithm.toUpperCase()} you specified did not match the calculated checksum.`);

/** Returns the digests to compute: those that the client declared, plus MD5 if `wantsMd5`, plus `wanted`. */
export const digestsFor = (checks: BodyChecks, wantsMd5: boolean, wanted?: Algorithm): RequestedDigests => ({
  md5: wantsMd5 || checks.md5 !== undefined,
  checksums: [...new Set([checks.checksum?.algorithm, wanted])].filter((each) => each !== undefined),
});

/** Throws BadDigest if a computed digest differs from the declared one. */
export function checkDigests(
  { md5, checksums }: BodyDigests,
  checks: BodyChecks,
  trailers: ReadonlyMap<string, string>,
): void {
  if (checks.md5 !== undefined && !isSame('hex', md5, checks.md5))
    throw badDigest('The Content-MD5 you specified did not match what we received.');
  if (checks.checksum === undefined) return;
  const { algorithm, value = trailers.get(PREFIX + algorithm) ?? '' } = checks.checksum;
  checkForm(algorithm, value);
  const computed = checksums.find((each) => each.algorithm === algorithm);
  if (!isSame('base64', computed?.value, value)) throw wrongChecksum(algorithm);
}

const isSame = (encoding: 'hex' | 'base64', computed: string | undefined, given: string): boolean =>
  computed !== undefined && Buffer.from(given, 'base64').equals(Buffer.from(computed, encoding));

/**
 * Verifies a buffered body against its Content-MD5 or checksum. Throws ServiceError. The caller decides
 * whether a digest is required, because S3 requires one less often than AWS's API model says. For example,
 * minio-go and s3cmd send no digest with a bucket policy.
 */
export function checkDocument(head: HttpHead, body: Buffer, digest: 'required' | 'optional'): void {
  const checks = bodyChecks(head);
  if (digest === 'required' && checks.md5 === undefined && checks.checksum === undefined)
    throw invalidRequest('Missing required header for this request: Content-MD5 OR x-amz-checksum-*');
  const digester = createBodyDigester(digestsFor(checks, false));
  digester.update(body);
  checkDigests(digester.digests(), checks, new Map());
}

/** Returns the checksum header without the type, as it is sent for a part. */
export const checksumHeader = ({ algorithm, value }: Checksum): readonly string[] => [
  PREFIX + algorithm,
  value,
];

/** Returns the checksum elements for listings, which show the algorithm and type but not the value. */
export const checksumKindXml = ({ algorithm, type = 'FULL_OBJECT' }: ChecksumKind): XmlElement => ({
  ChecksumAlgorithm: algorithm.toUpperCase(),
  ChecksumType: type,
});

/** Returns the response headers with the checksum of an object and its type. */
export const checksumReply = (checksum: Checksum): readonly string[] => [
  ...checksumHeader(checksum),
  'x-amz-checksum-type',
  checksum.type ?? 'FULL_OBJECT',
];

/**
 * Returns the checksum header without validating it. Use it if the checksum covers the object instead of the
 * body.
 */
export function givenChecksum(head: HttpHead): Checksum | undefined {
  const algorithm = algorithms.find((name) => head.get(PREFIX + name) !== undefined);
  return algorithm && { algorithm, value: head.get(PREFIX + algorithm) ?? '' };
}

/** Returns a checksum and its type as XML elements. */
export const checksumXml = ({ algorithm, value, type = 'FULL_OBJECT' }: Checksum): XmlElement => ({
  [`Checksum${algorithm.toUpperCase()}`]: value,
  ChecksumType: type,
});
