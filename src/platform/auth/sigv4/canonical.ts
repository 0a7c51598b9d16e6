/**
 * Builds the canonical request and the string to sign of Signature Version 4 (AWS IAM user guide, "Create a
 * signed AWS API request"). Headers and the request target are latin1 strings, as Node provides them: one
 * character per byte on the wire.
 */
import { hash } from 'node:crypto';
import type { HttpHead } from '@lockholm/base/net/http-head';
import { ALGORITHM, type SignatureTerms } from './authorization.ts';

/**
 * How a path is canonicalised. S3 encodes the decoded path. Other services normalise and encode the path as
 * sent, so escapes are encoded twice.
 */
export type PathStyle = 'normalised' | 'encoded-once';

const ONLY_UNRESERVED = /^[A-Za-z0-9\-._~]*$/;
const PATH_UNRESERVED = /^[A-Za-z0-9\-._~/]*$/;
const DOT_SEGMENT = /\/\.{0,2}(?:\/|$)/;

/** Returns the text that the signing key authenticates. `amzDate` has the form YYYYMMDDTHHMMSSZ. */
export function stringToSign(amzDate: string, scope: string, canonicalRequest: string): string {
  // Hash the original bytes. Encoding the string as UTF-8 would change those above 0x7f.
  const bytes = Buffer.from(canonicalRequest, 'latin1');
  return `${ALGORITHM}\n${amzDate}\n${scope}\n${hash('sha256', bytes, 'hex')}`;
}

/**
 * Which runs of white space in a header value collapse to one space. The SDKs for JavaScript, Java and Python
 * collapse spaces and tabs; the SDK for Go collapses only spaces.
 */
export type Collapsed = 'spaces and tabs' | 'spaces';

/**
 * Returns the canonical request. Headers appear in the order of the client's SignedHeaders, without sorting.
 */
export function canonicalRequest(
  head: HttpHead,
  terms: SignatureTerms,
  pathStyle: PathStyle,
  payloadHash: string,
  collapsed: Collapsed = 'spaces and tabs',
): string {
  let headers = '';
  for (const name of terms.signedHeaders) headers += `${name}:${headerValue(head, name, collapsed)}\n`;
  const path = canonicalPath(head.path, pathStyle);
  const query = head.query === '' ? '' : canonicalQuery(head.query);
  return `${head.method}\n${path}\n${query}\n${headers}\n${terms.signedHeadersText}\n${payloadHash}`;
}

/** Joins the values of a repeated header in order. An absent header counts as empty. */
function headerValue(head: HttpHead, name: string, collapsed: Collapsed): string {
  const values = head.all(name);
  if (values.length === 1) return trimmed(values[0] as string, collapsed);
  return values.map((value) => trimmed(value, collapsed)).join(',');
}

const RUNS = { 'spaces and tabs': /[ \t]+/g, spaces: / {2,}/g } as const;
const SPACE = 0x20;
const TAB = 0x09;
const isBlank = (code: number): boolean => code === SPACE || code === TAB;

/**
 * Trims spaces and tabs, the only white space in header values (RFC 9110, section 5.5). `String.trim` would
 * also remove U+00A0, the last byte of `à` in UTF-8, and a regular expression for trailing space takes
 * quadratic time.
 */
function trimmed(value: string, collapsed: Collapsed): string {
  let start = 0;
  let end = value.length;
  while (start < end && isBlank(value.charCodeAt(start))) start += 1;
  while (end > start && isBlank(value.charCodeAt(end - 1))) end -= 1;
  const inner = value.slice(start, end);
  return inner.includes('  ') || inner.includes('\t') ? inner.replaceAll(RUNS[collapsed], ' ') : inner;
}

/** Returns the canonical URI for a path as it was sent. An empty path becomes `/`. */
function canonicalPath(path: string, style: PathStyle): string {
  if (path === '/' || path === '') return '/';
  if (style === 'encoded-once')
    return PATH_UNRESERVED.test(path) ? path : path.split('/').map(reencode).join('/');
  const normal = !DOT_SEGMENT.test(path) ? path : withoutDotSegments(path);
  return PATH_UNRESERVED.test(normal) ? normal : normal.split('/').map(encodeBytes).join('/');
}

/**
 * Decodes a segment and encodes it again. Clients may sign a character escaped but send it unescaped.
 * Operations read `+` as a space.
 */
const reencode = (segment: string): string => encodeBytes(decodeBytes(segment.replaceAll('+', ' ')));

/** Removes dot segments (RFC 3986, section 5.2.4), and also empty segments. */
function withoutDotSegments(path: string): string {
  const kept: string[] = [];
  for (const segment of path.split('/')) {
    if (segment === '..') kept.pop();
    else if (segment !== '' && segment !== '.') kept.push(segment);
  }
  const slash = kept.length > 0 && /\/(?:\.{1,2})?$/.test(path) ? '/' : '';
  return `/${kept.join('/')}${slash}`;
}

/**
 * Returns the parameters sorted by encoded name, then value. Each is decoded and then encoded exactly once.
 */
function canonicalQuery(query: string): string {
  const parameters = query.split('&').filter((parameter) => parameter !== '');
  const pairs = parameters.map((parameter) => {
    const equals = parameter.indexOf('=');
    const [name, value] =
      equals === -1 ? [parameter, ''] : [parameter.slice(0, equals), parameter.slice(equals + 1)];
    return { name: reencode(name), value: reencode(value) };
  });
  pairs.sort((a, b) => compare(a.name, b.name) || compare(a.value, b.value));
  return pairs.map(({ name, value }) => `${name}=${value}`).join('&');
}

const compare = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0);

/** Decodes percent escapes to the characters of their bytes, and leaves other text as it is. */
const decodeBytes = (text: string): string =>
  text.replaceAll(/%([0-9A-Fa-f]{2})/g, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)));

function encodeBytes(text: string): string {
  if (ONLY_UNRESERVED.test(text)) return text;
  return text.replaceAll(
    /[^A-Za-z0-9\-._~]/g,
    (character) => `%${character.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`,
  );
}
