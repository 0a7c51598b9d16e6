/**
 * The headers by which a write states that it copies a version from the source of a migration
 * (docs/internals/decisions/migration.md).
 */

import type { Target } from '../../../../../base/aws/call.ts';
import {
  type Exposure,
  isSourceName,
  MAX_EXPOSURES,
  statedHeaders,
} from '../../../../../base/aws/migration.ts';
import type { HttpHead } from '../../../../../base/net/http-head.ts';
import type { JsonObject } from '../../../../../base/text/json.ts';
import type { LockholmAction } from '../../../../../policy/own-actions.ts';
import { invalidArgument } from '../../errors.ts';
import type { SupportedHeaders } from '../s3.ts';
import { type Retrieved, requestedRetrieval } from './retrieval.ts';

/** The facts that a request states about the version that it copies. */
export interface SourceVersion {
  readonly source: string;
  /** The id of the version at the source. */
  readonly version: string;
  /** Its date there, in milliseconds since the epoch. */
  readonly date: number;
  /** The version of the same key that was copied last, if any. */
  readonly after: string | undefined;
  /** The places from which the source had it in turn. */
  readonly exposures: readonly Exposure[];
  /** Set if the version returns from the backup, which is not a source that has had it. */
  readonly retrieved: Retrieved | undefined;
}

const NAMES = Object.values(statedHeaders);
/** The journal shows this as the source of a retrieved version. No source can have the name. */
const BACKUP = 'the backup';
const MAX_VERSION_LENGTH = 1024;
const ISO_DATE = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d{1,9})?(?:Z|[+-]\d\d:\d\d)$/;

export const sourceVersionHeaders: SupportedHeaders = Object.fromEntries(NAMES.map((name) => [name, 'any']));

const isStating = (head: HttpHead): boolean => NAMES.some((name) => head.get(name) !== undefined);

/** Returns what the request states, or undefined for an ordinary one. Throws InvalidArgument. */
export function requestedSourceVersion(head: HttpHead): SourceVersion | undefined {
  if (!isStating(head)) return undefined;
  const read = <Value>(name: string, convert: (text: string) => Value | undefined): Value => {
    const text = head.get(name) ?? '';
    const value = convert(text);
    if (value === undefined) throw invalidArgument(`The header ${name} is missing or invalid.`, name, text);
    return value;
  };
  const { source, version, date, after, exposures } = statedHeaders;
  const retrieved = requestedRetrieval(head);
  return {
    retrieved,
    source: retrieved ? BACKUP : read(source, (text) => (isSourceName(text) ? text : undefined)),
    version: read(version, toVersionId),
    date: read(date, toDate),
    after: head.get(after) === undefined ? undefined : read(after, toVersionId),
    exposures: read(exposures, toExposures),
  };
}

function toVersionId(text: string): string | undefined {
  try {
    const id = decodeURIComponent(text);
    // A listing returns the id in XML, which has no control characters.
    return id !== '' && id.length <= MAX_VERSION_LENGTH && !/\p{Cc}/u.test(id) ? id : undefined;
  } catch {
    return undefined;
  }
}

function toDate(text: string): number | undefined {
  const time = ISO_DATE.test(text) ? Date.parse(text) : Number.NaN;
  return time >= 0 ? time : undefined;
}

function toExposures(text: string): readonly Exposure[] | undefined {
  const entries = text === '' ? [] : text.split(',');
  const exposures = entries.flatMap((entry) => {
    const [, source = '', time] = /^([^=]*)=(\d{1,15})$/.exec(entry.trim()) ?? [];
    return isSourceName(source) ? { source, time: Number(time) } : [];
  });
  return exposures.length === entries.length && entries.length <= MAX_EXPOSURES ? exposures : undefined;
}

/**
 * Returns the further permission that a request with any of these headers needs. It has no bucket policy, so
 * that only the administrators of the bucket's account can grant it.
 */
export const sourceVersionTargets = (
  head: HttpHead,
  { resource, account, conditions }: Target,
): readonly Target[] =>
  isStating(head)
    ? [
        {
          action: 'lockholm:StateObjectDate' satisfies LockholmAction,
          resource,
          account,
          ...(conditions && { conditions }),
        },
      ]
    : [];

/** Returns the request parameters that the journal shows for a statement. */
export const sourceVersionAudit = (stated: SourceVersion | undefined): JsonObject =>
  stated === undefined
    ? {}
    : {
        [statedHeaders.source]: stated.source,
        [statedHeaders.version]: stated.version,
        [statedHeaders.date]: new Date(stated.date).toISOString(),
      };
