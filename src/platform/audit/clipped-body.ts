/**
 * Shortens the audit events of failed calls. Without this limit, a caller who has no permissions at all could
 * write large events to the audit log. Only an event's *body* is shortened: the JSON with the caller's
 * identity and the request's details.
 */
import { canonicalJson } from '@lockholm/base/text/canonical-json';
import type { Json, JsonObject } from '@lockholm/base/text/json';

/**
 * The maximum size of a clipped body. With its other parts and its framing, the stored event then takes at
 * most 8 KiB.
 */
const CLIPPED_MAX = 7 * 1024;
/**
 * The maximum string length at each step of shortening. A list keeps one item per 64 characters of this
 * length.
 */
const STEPS = [2048, 512, 128, 32];
/**
 * The most members that an object keeps. Lockholm's own objects never have more, so only a caller's maps lose
 * any.
 */
const MEMBERS_MAX = 16;
/** These members can be nested to any depth, so they may have to be omitted entirely. */
const FREE_FORM = ['requestParameters', 'responseElements', 'additionalEventData'];

const sizeOf = (value: Json | undefined): number => Buffer.byteLength(JSON.stringify(value ?? null));

/**
 * Returns the JSON of a body within CLIPPED_MAX. The largest member is always shortened first, so that a
 * caller cannot hide its identity or its target by padding something else. `uses` is kept whole, so that
 * every use of a key is logged.
 */
export function clippedBody(text: string): string {
  const size = Buffer.byteLength(text);
  if (size <= CLIPPED_MAX) return text;
  const whole = JSON.parse(text) as JsonObject;
  const body: Record<string, Json> = { ...whole, clippedFrom: size };
  const members = Object.entries(whole)
    .filter(([name]) => name !== 'uses')
    .map(([name, value]) => ({ name, size: sizeOf(value), forms: shorterForms(name, value) }));
  while (sizeOf(body) > CLIPPED_MAX) {
    const largest = members.sort((a, b) => a.size - b.size).pop();
    if (largest === undefined) break;
    const { done, value } = largest.forms.next();
    if (done) continue;
    body[largest.name] = value;
    members.push({ ...largest, size: sizeOf(value) });
  }
  return canonicalJson(body);
}

function* shorterForms(name: string, value: Json): Generator<Json, undefined> {
  for (const length of STEPS) yield shorten(value, length);
  if (FREE_FORM.includes(name)) yield { omitted: true, size: sizeOf(value) };
}

function shorten(value: Json, length: number): Json {
  if (typeof value === 'string') return truncate(value, length);
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value))
    return value.slice(0, Math.ceil(length / 64)).map((item) => shorten(item, length));
  return Object.fromEntries(
    Object.entries(value)
      .slice(0, MEMBERS_MAX)
      // Readers parse the `text` of a policy statement, so keep it whole or drop it.
      .filter(([name, member]) => name !== 'text' || typeof member !== 'string' || member.length <= length)
      .map(([name, member]) => [truncate(name, length), shorten(member, length)]),
  );
}

const truncate = (text: string, length: number): string =>
  text.length <= length ? text : `${text.slice(0, length).toWellFormed()}…`;
