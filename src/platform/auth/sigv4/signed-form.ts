/**
 * Parses the Signature Version 4 fields of an S3 POST form ("Browser-based uploads using POST"). They are the
 * same as those of an Authorization header.
 */
import { HttpHead } from '@lockholm/base/net/http-head';
import type { SignedForm } from '../authenticator.ts';
import { incomplete, type ParsedAuthorization, parseAuthorization } from './authorization.ts';
import { type SignatureTime, signatureTime } from './time.ts';

export const EMPTY_HEAD = new HttpHead('POST', '/', [], '');

/** Parses a form's signature fields without verifying them. Throws ServiceError if they are malformed. */
export function parseSignedForm({
  algorithm,
  credential,
  date,
  signature,
}: SignedForm): ParsedAuthorization & { readonly time: SignatureTime } {
  const time = signatureTime(new HttpHead('POST', '/', ['x-amz-date', date], ''));
  if (time === undefined) throw incomplete('the signature has no time');
  const header = `${algorithm} Credential=${credential}, SignedHeaders=host, Signature=${signature}`;
  return { ...parseAuthorization(header, true), time };
}
