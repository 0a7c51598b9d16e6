/**
 * Parses the Authorization header of Signature Version 4: "AWS4-HMAC-SHA256 Credential=<access key
 * id>/<date>/<region>/<service>/aws4_request, SignedHeaders=<name;name>, Signature=<hex>". Error messages use
 * AWS's wording.
 */
import { hash } from 'node:crypto';
import { ServiceError } from '@lockholm/base/errors';
import { parseRegion, type Region } from '@lockholm/base/ids';

export const ALGORITHM = 'AWS4-HMAC-SHA256';

export interface Credential {
  /** The credential as it appears in the header. Signing keys are cached under it. */
  readonly text: string;
  readonly accessKeyId: string;
  /** YYYYMMDD. */
  readonly date: string;
  readonly regionText: string;
  /** Undefined if `regionText` is not a valid Region name. */
  readonly region: Region | undefined;
  readonly service: string;
  readonly terminator: string;
  /** The credential scope: the credential without the access key id, as in the string to sign. */
  readonly scope: string;
}

/** The header without its signature. It is usually the same for all of a client's requests on one day. */
export interface SignatureTerms {
  /** The header text before the signature, or undefined if the signature is not the last field. */
  readonly prefix: string | undefined;
  readonly credential: Credential;
  /** The value of SignedHeaders, as it was sent. */
  readonly signedHeadersText: string;
  /** The names in SignedHeaders, in their order. */
  readonly signedHeaders: ReadonlySet<string>;
}

export const SIGNATURE_LENGTH = 64;
const SIGNATURE_FIELD = 'Signature=';

/** Returns the error for a signature with missing or malformed parts. */
export const incomplete = (message: string): ServiceError =>
  new ServiceError('IncompleteSignatureException', message);

/**
 * Returns the header without its trailing signature, for use as a cache key, or undefined if it ends
 * otherwise.
 */
export function termsPrefix(header: string): string | undefined {
  const end = header.length - SIGNATURE_LENGTH;
  return header.startsWith(SIGNATURE_FIELD, end - SIGNATURE_FIELD.length) ? header.slice(0, end) : undefined;
}

export interface ParsedAuthorization {
  readonly terms: SignatureTerms;
  readonly signature: string;
}

/**
 * Parses the header, or throws IncompleteSignatureException. `dated` is whether the request has an X-Amz-Date
 * or Date header, because a missing date is reported together with missing fields.
 */
export function parseAuthorization(header: string, dated: boolean): ParsedAuthorization {
  const space = header.indexOf(' ');
  const algorithm = space === -1 ? header : header.slice(0, space);
  if (algorithm !== ALGORITHM) throw incomplete(`Unsupported AWS 'algorithm': '${algorithm}'.`);
  const fields = parseFields(header, header.slice(algorithm.length));
  const absent = ['Credential', 'Signature', 'SignedHeaders'].filter((name) => !fields.get(name));
  if (absent.length > 0 || !dated) throw incomplete(absentFields(header, absent, dated));
  const signedHeadersText = fields.get('SignedHeaders') ?? '';
  return {
    terms: {
      prefix: termsPrefix(header),
      credential: parseCredential(fields.get('Credential') ?? ''),
      signedHeadersText,
      signedHeaders: parseSignedHeaders(signedHeadersText),
    },
    signature: fields.get('Signature') ?? '',
  };
}

function parseFields(header: string, text: string): ReadonlyMap<string, string> {
  const fields = new Map<string, string>();
  for (const part of text.split(',')) {
    const field = part.trim();
    if (field === '') continue;
    const equals = field.indexOf('=');
    if (equals === -1) {
      throw incomplete(
        `'${field}' not a valid key=value pair (missing equal-sign) in Authorization header ` +
          `(hashed with SHA-256 and encoded with Base64): '${digest(header)}'.`,
      );
    }
    fields.set(field.slice(0, equals), field.slice(equals + 1));
  }
  return fields;
}

/**
 * Parses SignedHeaders. Repeated names are refused, because their values would be canonicalised many times
 * before the client is authenticated.
 */
function parseSignedHeaders(text: string): ReadonlySet<string> {
  const names = text.split(';');
  const distinct = new Set(names);
  if (distinct.size !== names.length) throw incomplete("'SignedHeaders' names a header more than once.");
  return distinct;
}

function absentFields(header: string, absent: readonly string[], dated: boolean): string {
  const messages = absent.map((name) => `Authorization header requires '${name}' parameter. `);
  if (!dated) {
    messages.push("Authorization header requires existence of either a 'X-Amz-Date' or a 'Date' header. ");
  }
  return `${messages.join('')}(Hashed with SHA-256 and encoded with Base64) Authorization=${digest(header)}`;
}

/**
 * Errors contain a hash of the header instead of its text, as on AWS, because a client may have put a secret
 * into it by mistake.
 */
const digest = (header: string): string => hash('sha256', header, 'base64');

function parseCredential(text: string): Credential {
  const parts = text.split('/');
  const [accessKeyId = '', date = '', regionText = '', service = '', terminator = ''] = parts;
  if (parts.length !== 5) {
    throw incomplete(
      'Credential must have exactly 5 slash-delimited elements, e.g. keyid/date/region/service/term, ' +
        `got '${text}'`,
    );
  }
  const scope = text.slice(accessKeyId.length + 1);
  const region = parseRegion(regionText);
  return { text, accessKeyId, date, regionText, region, service, terminator, scope };
}
