/**
 * The *terms* by which a search skips blocks of the audit log: docs/internals/formats/audit-log.md#summaries.
 * A term is a short hash of one fact about an event, such as its name or a key that it used.
 *
 * Terms are stored, so their definitions MUST NOT change. A search for a term that an earlier release did not
 * write would skip that release's blocks, and miss their events.
 */

import { hash } from 'node:crypto';
import type { Body } from '@lockholm/audit-verifier/log/entry';
import { accountInArn } from '@lockholm/base/ids';
import { personIn, principalIn } from '../event-caller.ts';
import { personId } from '../person-id.ts';

/** The characters of a term. They encode 24 bits, so about one block in a million matches by chance. */
export const TERM_SIZE = 4;
/** A KMS key has a term for this many leading characters of its id, to which reports abbreviate it. */
export const KEY_ID_START = 8;

type TermKind =
  | 'account'
  | 'name'
  | 'source'
  | 'region'
  | 'readOnly'
  | 'failed'
  | 'usesKey'
  | 'resource'
  | 'caller'
  | 'accessKey'
  | 'operatorCredential'
  | 'personName'
  | 'personSubject'
  | 'personId';

/** Returns the term of a fact. It ignores ASCII case, as some filters do. */
export function termOf(kind: TermKind, value: string | boolean): string {
  const text = String(value).replace(/[A-Z]+/g, (letters) => letters.toLowerCase());
  return hash('sha256', `${kind}:${text}`, 'base64url').slice(0, TERM_SIZE);
}

/** Returns the text after the last colon or slash. */
export const lastPartOf = (name: string): string =>
  name.slice(Math.max(name.lastIndexOf(':'), name.lastIndexOf('/')) + 1);

/** Returns the id in the ARN of a KMS key, or undefined for any other ARN. */
export const keyIdIn = (arn: string): string | undefined =>
  /^arn:aws:kms:[^:]*:[^:]*:key\/(.*)/s.exec(arn)?.[1];

/** Returns the terms of a resource. */
export function resourceTerms(arn: string): readonly string[] {
  const bucket = /^arn:aws:s3:::([^/]*)/.exec(arn)?.[1];
  const names = [lastPartOf(arn), bucket, keyIdIn(arn)?.slice(0, KEY_ID_START)];
  const terms = names.filter((name) => name !== undefined).map((name) => termOf('resource', name));
  return [...terms, termOf('account', accountInArn(arn))];
}

/** Returns the terms of an event's caller. `body` is undefined if it was erased. */
export function callerTerms(body: Pick<Body, 'userIdentity'> | undefined): readonly string[] {
  const { accessKeyId, operatorCredential } = body?.userIdentity ?? {};
  const parts = principalIn(body)
    .replace(/^arn:aws:(?:iam|sts)::/, '')
    .split(/[:/]/);
  const terms = parts.map((part) => termOf('caller', part));
  if (typeof accessKeyId === 'string') terms.push(termOf('accessKey', accessKeyId));
  if (typeof operatorCredential === 'string') terms.push(termOf('operatorCredential', operatorCredential));
  const person = personIn(body);
  if (person !== undefined)
    terms.push(
      termOf('personName', person.name),
      termOf('personSubject', person.subject),
      termOf('personId', personId(person)),
    );
  return terms;
}
