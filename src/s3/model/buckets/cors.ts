/** Parses and matches the CORS rules of a bucket (S3 user guide, "Elements of a CORS configuration"). */

import { StepBudget } from '@lockholm/base/scheduling/step-budget';
import { malformedXml, type XmlElement, type XmlNode } from '@lockholm/platform/api/rest-xml/xml';
import { invalidRequest } from '../../errors.ts';

const methods = ['GET', 'PUT', 'HEAD', 'POST', 'DELETE'];
const RULES_MAX = 100;
const ID_MAX = 255;

export interface CorsRule {
  readonly id?: string;
  readonly methods: readonly string[];
  /** The allowed origins. Each may contain one `*`. */
  readonly origins: readonly string[];
  /** Headers that a request may have; each may have one `*`. */
  readonly headers: readonly string[];
  /** Response headers that a page may read. */
  readonly exposed: readonly string[];
  /** How long a browser may cache a preflight response, in seconds. */
  readonly maxAge?: number;
}

/** Parses the body of PutBucketCors. Throws MalformedXML or InvalidRequest. */
export function parseCors(document: XmlNode): readonly CorsRule[] {
  const rules = document.only('CORSRule').all('CORSRule').map(parseRule);
  if (rules.length === 0) throw malformedXml();
  if (rules.length > RULES_MAX)
    throw invalidRequest(`The number of CORS rules should not exceed allowed limit of ${RULES_MAX} rules.`);
  return rules;
}

function parseRule(rule: XmlNode): CorsRule {
  rule.only('ID', 'AllowedMethod', 'AllowedOrigin', 'AllowedHeader', 'ExposeHeader', 'MaxAgeSeconds');
  const list = (name: string): readonly string[] => rule.all(name).map(({ token }) => token);
  const id = rule.one('ID')?.token;
  const maxAge = rule.one('MaxAgeSeconds')?.token;
  const found = {
    ...(id !== undefined && id !== '' && { id }),
    methods: list('AllowedMethod'),
    origins: list('AllowedOrigin'),
    headers: list('AllowedHeader'),
    exposed: list('ExposeHeader'),
    ...(maxAge !== undefined && { maxAge: Number(maxAge) }),
  };
  if (found.methods.length === 0 || found.origins.length === 0 || (id ?? '').length > ID_MAX)
    throw malformedXml();
  if (maxAge !== undefined && !/^[0-9]{1,9}$/.test(maxAge)) throw malformedXml();
  checkRule(found);
  return found;
}

function checkRule(rule: CorsRule): void {
  const unknown = rule.methods.find((method) => !methods.includes(method));
  if (unknown !== undefined)
    throw invalidRequest(`Found unsupported HTTP method in CORS config. Unsupported method is ${unknown}`);
  checkWildcards('AllowedOrigin', rule.origins);
  checkWildcards('AllowedHeader', rule.headers);
  const exposed = rule.exposed.find((name) => name.includes('*'));
  if (exposed !== undefined)
    throw invalidRequest(
      `ExposeHeader "${exposed}" contains wildcard. We currently do not support wildcard for ExposeHeader.`,
    );
}

function checkWildcards(element: string, patterns: readonly string[]): void {
  const wrong = patterns.find((pattern) => pattern.split('*').length > 2);
  if (wrong !== undefined) throw invalidRequest(`${element} "${wrong}" can not have more than one wildcard.`);
}

/** Returns the body of a GetBucketCors response. */
export const corsXml = (rules: readonly CorsRule[]): XmlElement => ({
  CORSRule: rules.map(({ id, methods: allowed, origins, headers, exposed, maxAge }) => ({
    ...(id !== undefined && { ID: id }),
    AllowedMethod: allowed,
    AllowedOrigin: origins,
    AllowedHeader: headers,
    ExposeHeader: exposed,
    ...(maxAge !== undefined && { MaxAgeSeconds: String(maxAge) }),
  })),
});

export interface CorsRequest {
  readonly origin: string;
  readonly method: string;
  /** The headers that the page wants to send, in lower case. For a preflight request only. */
  readonly headers: readonly string[];
}

/** The fixed cost of one comparison, in steps of the StepBudget that limits a request's CPU time. */
const COMPARISON_STEPS = 10;

/**
 * Returns the first rule that allows the origin, the method and all headers of the request. Throws
 * BudgetExceeded.
 */
export function findRule(
  rules: readonly CorsRule[],
  { origin, method, headers }: CorsRequest,
): CorsRule | undefined {
  const budget = new StepBudget('unsigned');
  const allowsHeader = (rule: CorsRule, name: string): boolean =>
    rule.headers.some((pattern) => {
      budget.spend(COMPARISON_STEPS + pattern.length);
      return matches(pattern.toLowerCase(), name);
    });
  return rules.find(
    (rule) =>
      rule.methods.includes(method) &&
      rule.origins.some((pattern) => matches(pattern, origin)) &&
      headers.every((name) => allowsHeader(rule, name)),
  );
}

function matches(pattern: string, text: string): boolean {
  const star = pattern.indexOf('*');
  if (star === -1) return pattern === text;
  return (
    text.length >= pattern.length - 1 &&
    text.startsWith(pattern.slice(0, star)) &&
    text.endsWith(pattern.slice(star + 1))
  );
}

/** Returns the CORS response headers, as alternating names and values. */
export function corsHeaders(rule: CorsRule, { origin, headers }: CorsRequest): readonly string[] {
  const isForAll = rule.origins.includes('*');
  return [
    ...['Access-Control-Allow-Origin', isForAll ? '*' : origin],
    ...['Access-Control-Allow-Methods', rule.methods.join(', ')],
    ...(headers.length > 0 ? ['Access-Control-Allow-Headers', headers.join(', ')] : []),
    ...(rule.exposed.length > 0 ? ['Access-Control-Expose-Headers', rule.exposed.join(', ')] : []),
    ...(rule.maxAge === undefined ? [] : ['Access-Control-Max-Age', String(rule.maxAge)]),
    ...(isForAll ? [] : ['Access-Control-Allow-Credentials', 'true']),
    ...['Vary', 'Origin, Access-Control-Request-Headers, Access-Control-Request-Method'],
  ];
}
