/**
 * Parses and checks the time of a Signature Version 4 request. The time is in X-Amz-Date or else in the Date
 * header, in ISO 8601 basic format or as an HTTP date.
 */

import type { HttpHead } from '@lockholm/base/net/http-head';
import { InvalidSignature } from '../signature-errors.ts';
import { incomplete } from './authorization.ts';

const BASIC = /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z$/;
/** RFC 9110, section 5.6.7, IMF-fixdate. UTC may also be a numeric zone, because botocore writes `-0000`. */
const FIXDATE = /^[A-Z][a-z]{2}, \d\d [A-Z][a-z]{2} \d{4} \d\d:\d\d:\d\d (?:GMT|[+-]0000)$/;
const MINUTE_MS = 60_000;
const SKEW_MINUTES = 15;
export const SKEW_MS = SKEW_MINUTES * MINUTE_MS;

export interface SignatureTime {
  /** YYYYMMDDTHHMMSSZ, as in the string to sign. */
  readonly text: string;
  readonly ms: number;
}

let last: SignatureTime = { text: '', ms: 0 };

/**
 * Returns the signing time, or undefined without a date header. Throws IncompleteSignatureException if
 * malformed.
 */
export function signatureTime(head: HttpHead): SignatureTime | undefined {
  const sent = head.get('x-amz-date') ?? head.get('date');
  if (sent === undefined) return undefined;
  // Requests signed in the same second have the same date, so reuse the last result.
  if (sent === last.text) return last;
  last = parseTime(sent);
  return last;
}

function parseTime(sent: string): SignatureTime {
  const text = FIXDATE.test(sent) ? basic(Date.parse(sent)) : sent;
  const parts = BASIC.exec(text)?.slice(1);
  const ms = parts ? Date.parse(`${parts.slice(0, 3).join('-')}T${parts.slice(3).join(':')}Z`) : Number.NaN;
  if (Number.isNaN(ms)) {
    throw incomplete(
      `Date must be in ISO-8601 'basic format'. Got '${sent}'. See http://en.wikipedia.org/wiki/ISO_8601`,
    );
  }
  return { text, ms };
}

function basic(ms: number): string {
  return Number.isNaN(ms) ? '' : `${new Date(ms).toISOString().slice(0, 19).replaceAll(/[-:]/g, '')}Z`;
}

/**
 * Throws InvalidSignatureException if the signing time is more than 15 minutes from `now`, which limits
 * replays.
 */
export function checkSkew(time: SignatureTime, now: number): void {
  if (now - time.ms > SKEW_MS) {
    throw skewed(`Signature expired: ${time.text} is now earlier than`, now - SKEW_MS, now, '-');
  }
  if (time.ms - now > SKEW_MS) {
    throw skewed(`Signature not yet current: ${time.text} is still later than`, now + SKEW_MS, now, '+');
  }
}

const skewed = (what: string, bound: number, now: number, sign: string): InvalidSignature =>
  new InvalidSignature('clock-skew', `${what} ${basic(bound)} (${basic(now)} ${sign} ${SKEW_MINUTES} min.)`);
