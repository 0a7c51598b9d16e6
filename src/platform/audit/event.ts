/**
 * Encodes audit events: docs/internals/formats/audit-log.md#events. Each event has a small,
 * permanent *envelope*, and an erasable *body* with the details. The encoding is frozen, because Merkle trees
 * are built over it. A change needs a new value of the version field `v`, and the test vectors for old values
 * must be kept.
 *
 * If a call uses resources of other accounts, each of those accounts gets a copy of the event, so that an
 * account's log shows every use of its keys and buckets.
 *
 * An event is encoded for every request, so its envelope and its body are concatenated from cached parts.
 * The envelope has no personal data: only words from fixed sets, and ARNs that end in an id that Lockholm
 * generated.
 */

import { hash } from 'node:crypto';
import type { KeyUse } from '@lockholm/base/aws/call';
import { newUuid } from '@lockholm/base/crypto/random-uuid';
import { MIB, memoize } from '@lockholm/base/lru-cache';
import type { JsonObject } from '@lockholm/base/text/json';
import type { EncodedEvent, EventFacts } from './contract.ts';
import type { EntryFacts } from './entry-facts.ts';
import { BODY_MAX, bodyText, type Overflow, splitObjects } from './event-body.ts';
import { asciiBytes, saltedBytes } from './event-buffers.ts';

export const ENVELOPE_MAX = 4096;
/** The identifiers that an envelope may contain. They need no escaping in JSON. */
const WORD = /^[A-Za-z0-9._:/@-]+$/;
const WORD_MAX = 128;
/** An ARN whose last part is a generated id. Names of aliases and objects may be personal data. */
const OPAQUE_ARN =
  /^arn:aws:kms:[a-z0-9-]{1,32}:[0-9]{12}:key\/(?:mrk-[0-9a-f]{32}|[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})$/;

const isOpaque = memoize(4 * MIB, (arn) => OPAQUE_ARN.test(arn));

/**
 * A new event keeps the fields (`facts`) that readers of the audit log use, so that they need not parse it.
 */
export interface FreshEvent extends EncodedEvent {
  readonly facts: EntryFacts;
}

/**
 * Copies only the facts that readers use. An event stays in memory for seconds, and keeping all its facts
 * would keep the request and the response alive for that long.
 */
const factsToKeep = (
  facts: EventFacts,
): Required<Omit<EntryFacts, 'node' | 'accessKeyId' | 'principalId'>> => ({
  id: facts.id,
  requestId: facts.requestId,
  time: facts.time,
  type: facts.type,
  source: facts.source,
  name: facts.name,
  account: facts.account,
  shared: facts.shared,
  errorCode: facts.errorCode,
  // Copy the arrays to trim them: V8 reserves space for 17 items in an array that was filled by `push`.
  uses: facts.uses.slice(),
  resources: facts.resources.slice(),
  additionalEventData: facts.additionalEventData,
  region: facts.region,
  readOnly: facts.readOnly,
  caller: facts.caller,
});

/**
 * Returns the event encoder for a node. `node` is the node's permanent name. The encoder throws TypeError for
 * a malformed identifier, and RangeError for an event that is too large.
 */
export function createEncoder(node: string): (facts: EventFacts) => FreshEvent {
  const nodeText = `,"node":"${word(node)}","readOnly":`;
  const encode = (facts: EventFacts): FreshEvent => {
    const lists = chooseLists(facts);
    const body = saltedBytes(bodyText(facts, lists.overflow));
    if (body.length > BODY_MAX) throw new RangeError(`an event body of ${body.length} bytes is too large`);
    const name = lists.overflow?.name === undefined ? facts.name : '?';
    const text =
      `{"account":"${commonWord(facts.account)}","body":"${hash('sha256', body, 'hex')}"` +
      (facts.errorCode === undefined ? '' : `,"errorCode":"${commonWord(facts.errorCode)}"`) +
      `,"id":"${word(facts.id)}"${lists.mark},"name":"${name}"${nodeText}${facts.readOnly}` +
      `,"region":"${commonWord(facts.region)}","requestId":"${word(facts.requestId)}"` +
      `,"resources":[${lists.resources}]` +
      (facts.shared === undefined ? '' : `,"shared":"${word(facts.shared)}"`) +
      `,"source":"${commonWord(facts.source)}","time":"${isoTime(facts.time)}"` +
      `,"type":"${facts.type}","uses":[${lists.uses}],"v":2}`;
    return { id: facts.id, envelope: asciiBytes(text), body, facts: factsToKeep(facts) };
  };
  const encodeWithCopies = (facts: EventFacts): FreshEvent => {
    const { owners = [], id } = facts;
    if (owners.length === 0) return encode(facts);
    const own = { ...facts, shared: id };
    const forOwner = { ...withoutNames(own), ...decisionForOwner(facts) };
    const copies = owners.map((account) => encode({ ...forOwner, account, id: newUuid(facts.time) }));
    return { ...encode(own), copies };
  };
  return (facts) => {
    const parts = splitObjects(facts);
    if (parts === undefined) return encodeWithCopies(facts);
    const [first = null, ...rest] = parts;
    const event = encodeWithCopies({ ...facts, additionalEventData: first });
    const further = rest
      .map((additionalEventData) =>
        encodeWithCopies({ ...facts, id: newUuid(facts.time), uses: [], additionalEventData }),
      )
      .flatMap(({ copies = [], ...part }) => [part, ...copies]);
    return { ...event, copies: [...(event.copies ?? []), ...further] };
  };
}

/** Drops an error message that contains the caller's ARN, which other accounts must not see. */
function withoutNames(facts: EventFacts): EventFacts {
  const { errorMessage, ...others } = facts;
  return errorMessage?.includes(facts.caller.arn) ? others : facts;
}

/**
 * Keeps only the owner's own statements and grants, because the caller's policies are private to its account.
 */
function decisionForOwner({ decision }: EventFacts): Pick<EventFacts, 'decision'> | undefined {
  if (decision === undefined) return undefined;
  const statements = ('missing' in decision && decision.allowedBy) || decision.statements;
  return { decision: { statements: statements.filter(({ kind }) => OWNERS.has(kind)) } };
}
/** The kinds of policy statement that belong to the resource's owner. */
const OWNERS: ReadonlySet<string> = new Set(['resource', 'grant']);

const isPlain = (text: string): boolean => text.length <= WORD_MAX && WORD.test(text);

function word(text: string): string {
  if (!isPlain(text)) throw new TypeError('an event has an identifier that is not a plain word');
  return text;
}
const commonWord = memoize(MIB, word);
const isWord = memoize(MIB, isPlain);

let lastTime = Number.NaN;
let lastTimeText = '';
function isoTime(time: number): string {
  if (time !== lastTime) {
    lastTimeText = new Date(time).toISOString();
    lastTime = time;
  }
  return lastTimeText;
}

/** The JSON of an envelope's lists of resources and of key uses, and what did not fit. */
interface Lists {
  readonly resources: string;
  readonly uses: string;
  /**
   * The envelope's `inBody` member, which lists the values that overflowed into the body. Empty if none did.
   */
  readonly mark: string;
  readonly overflow: Overflow | undefined;
}

/**
 * The largest envelope without `resources` and `uses`: nine words of 128 bytes, the syntax between them, and
 * room for the reserved member `within`.
 */
const FIXED_MAX = 1664;

function chooseLists(facts: EventFacts): Lists {
  const uses = facts.uses.map(useText);
  const resources: string[] = [];
  for (const arn of facts.resources) if (isOpaque(arn)) resources.push(`"${arn}"`);
  const usesText = uses.join(',');
  const resourcesText = resources.join(',');
  const fits = FIXED_MAX + usesText.length + resourcesText.length <= ENVELOPE_MAX;
  if (fits && resources.length === facts.resources.length && isWord(facts.name)) {
    return { resources: resourcesText, uses: usesText, mark: '', overflow: undefined };
  }
  return overflowLists(facts, resources, uses);
}

/**
 * Fills the envelope with as many key uses as fit, and then with resources. A truncated list is stored in
 * full in the body, and named in the envelope's `inBody`.
 */
function overflowLists(facts: EventFacts, resources: readonly string[], uses: readonly string[]): Lists {
  const keptUses = prefix(uses, ENVELOPE_MAX - FIXED_MAX);
  const usesText = keptUses.join(',');
  const keptResources = prefix(resources, ENVELOPE_MAX - FIXED_MAX - usesText.length);
  const overflow: Overflow = {
    ...(isWord(facts.name) ? {} : { name: facts.name }),
    ...(keptResources.length === facts.resources.length ? {} : { resources: facts.resources }),
    ...(keptUses.length === uses.length ? {} : { uses: facts.uses.map(useObject) }),
  };
  const names = Object.keys(overflow).map((name) => `"${name}"`);
  return { resources: keptResources.join(','), uses: usesText, mark: `,"inBody":[${names}]`, overflow };
}

/** Returns the leading items that fit into `capacity` characters, with their commas. */
function prefix(items: readonly string[], capacity: number): readonly string[] {
  let left = capacity;
  let count = 0;
  for (const item of items) {
    left -= item.length + 1;
    if (left < 0) break;
    count += 1;
  }
  return items.slice(0, count);
}

function useText(use: KeyUse): string {
  if (!isOpaque(use.keyArn)) throw new TypeError('an event counts a use of a resource that is not a key');
  if (!Number.isSafeInteger(use.counter)) throw new TypeError('a use counter is not an integer');
  return (
    `{"key":"${use.keyArn}","material":"${commonWord(use.materialId)}"` +
    `,"n":${use.counter},"session":"${commonWord(use.session)}"}`
  );
}

const useObject = (use: KeyUse): JsonObject => ({
  key: use.keyArn,
  material: use.materialId,
  n: use.counter,
  session: use.session,
});
