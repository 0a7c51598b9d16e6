/**
 * Encodes the body of an audit event as canonical JSON. An event has a small, permanent *envelope* without
 * personal data, and an erasable *body* with all other CloudTrail fields
 * (docs/internals/formats/audit-log.md#body). This runs for every request, so the text is concatenated by
 * hand in key order. A property test compares it with canonicalJson. Field limits are CloudTrail's
 * ("CloudTrail record contents").
 */

import type { PolicyDecision } from '@lockholm/audit-verifier/log/entry';
import type { DecidingStatement } from '@lockholm/base/aws/decision-text';
import { MIB, memoize } from '@lockholm/base/lru-cache';
import { canonicalJson } from '@lockholm/base/text/canonical-json';
import type { Json, JsonObject } from '@lockholm/base/text/json';
import { clippedBody } from './clipped-body.ts';
import type { EventFacts } from './contract.ts';
import { loggedIdentityText } from './event-identity.ts';

export const EVENT_VERSION = '1.11';
export const BODY_MAX = 256 * 1024;
const TEXT_MAX = 1024;
const PARAMETERS_MAX = 100 * 1024;
export const ADDITIONAL_MAX = 28 * 1024;
const DECISION_MAX = 28 * 1024;
/**
 * The maximum size in bytes of a list of resources or key uses that overflows from the envelope into the
 * body.
 */
const LIST_MAX = 16 * 1024;

/** Values that are in the body because they are not allowed in the envelope, or do not fit. */
export interface Overflow {
  readonly name?: string;
  readonly resources?: readonly string[];
  readonly uses?: readonly JsonObject[];
}

const commonText = memoize(MIB, (text) => JSON.stringify(clip(text)));
const statementTexts = new WeakMap<DecidingStatement, string>();

/**
 * Returns the body's JSON. Oversized fields are truncated or omitted; an oversized list throws RangeError.
 */
export function bodyText(facts: EventFacts, overflow: Overflow | undefined): string {
  const { requestParameters, responseElements, additionalEventData } = facts;
  let text = '{';
  if (additionalEventData !== null) {
    text += `"additionalEventData":${bounded(additionalEventData, ADDITIONAL_MAX)},`;
  }
  if (facts.decision !== undefined) text += `"decision":${decisionText(facts.decision)},`;
  if (facts.errorMessage !== undefined) text += `"errorMessage":${JSON.stringify(clip(facts.errorMessage))},`;
  if (overflow?.name !== undefined) text += `"eventName":${JSON.stringify(clip(overflow.name))},`;
  text += `"eventVersion":"${EVENT_VERSION}",`;
  if (requestParameters !== null)
    text += `"requestParameters":${bounded(requestParameters, PARAMETERS_MAX)},`;
  if (overflow?.resources !== undefined) text += `"resources":${list(overflow.resources)},`;
  if (responseElements !== null) text += `"responseElements":${bounded(responseElements, PARAMETERS_MAX)},`;
  text += `"sourceIPAddress":${commonText(facts.sourceIp)},"userAgent":${commonText(facts.userAgent)}`;
  text += `,"userIdentity":${loggedIdentityText(facts, facts.caller)}`;
  if (overflow?.uses !== undefined) text += `,"uses":${list(overflow.uses)}`;
  return facts.errorCode === undefined ? `${text}}` : clippedBody(`${text}}`);
}

/**
 * If the lists `objects` and `failedObjects` make `additionalEventData` too large, splits that data into
 * numbered parts. Each part becomes a separate event. Returns undefined if one event is enough.
 */
export function splitObjects({
  additionalEventData: data,
  errorCode,
}: EventFacts): readonly JsonObject[] | undefined {
  if (data === null || errorCode !== undefined) return undefined;
  if (data.objects === undefined && data.failedObjects === undefined) return undefined;
  const names = ['failedObjects', 'objects'].filter((name) => Array.isArray(data[name]));
  const emptyLists = (): Record<string, Json[]> => Object.fromEntries(names.map((name) => [name, []]));
  const items = names.flatMap((name) => (data[name] as readonly Json[]).map((item) => ({ name, item })));
  const sizeOf = (value: Json): number => Buffer.byteLength(JSON.stringify(value));
  const most = items.length;
  const capacity = ADDITIONAL_MAX - sizeOf({ ...data, ...emptyLists(), part: most, parts: most });
  const parts: Record<string, Json[]>[] = [];
  let left = 0;
  for (const { name, item } of items) {
    const size = sizeOf(item) + 1;
    if (size > left) {
      parts.push(emptyLists());
      left = capacity;
    }
    parts.at(-1)?.[name]?.push(item);
    left -= size;
  }
  if (parts.length <= 1) return undefined;
  return parts.map((lists, i) => ({ ...data, ...lists, part: i + 1, parts: parts.length }));
}

/**
 * Returns the JSON of a policy decision. The same few statements allow most calls, so their JSON is cached.
 */
function decisionText(decision: PolicyDecision): string {
  if ('missing' in decision) return bounded({ ...decision } as unknown as JsonObject, DECISION_MAX);
  return `{"statements":[${decision.statements.map(statementText).join(',')}]}`;
}

function statementText(statement: DecidingStatement): string {
  const known = statementTexts.get(statement);
  if (known !== undefined) return known;
  const text = canonicalJson({ ...statement } as JsonObject);
  statementTexts.set(statement, text);
  return text;
}

/** Returns a value's JSON, or a placeholder if it exceeds `max` bytes, as CloudTrail does. */
function bounded(value: JsonObject, max: number): string {
  const text = canonicalJson(value);
  // A UTF-16 unit takes at most three bytes in UTF-8, so a short text need not be measured.
  if (text.length * 3 <= max) return text;
  const size = Buffer.byteLength(text);
  return size <= max ? text : `{"omitted":true,"size":${size}}`;
}

function list(items: readonly Json[]): string {
  const text = canonicalJson(items);
  if (Buffer.byteLength(text) > LIST_MAX) throw new RangeError('an event names too many resources or uses');
  return text;
}

/** Truncates a text to TEXT_MAX bytes of UTF-8, between code points. */
function clip(text: string): string {
  if (text.length * 3 <= TEXT_MAX || Buffer.byteLength(text) <= TEXT_MAX) return text;
  let size = 0;
  let end = 0;
  for (const character of text) {
    size += Buffer.byteLength(character);
    if (size > TEXT_MAX) break;
    end += character.length;
  }
  return text.slice(0, end);
}
