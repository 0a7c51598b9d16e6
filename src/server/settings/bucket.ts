/** Parsers for the settings that describe an external S3 bucket: its `s3://` URL, endpoint and Region. */
import { messageOf } from '../../base/errors.ts';
import { isBucketUrl, isStoreRegion, parseBucketUrl, parseEndpoint } from '../platform/bucket/settings.ts';
import { optionalPath, type Parser } from './parsers.ts';
import { NotAllowed } from './problems.ts';

/** Runs a parser, and converts its error to NotAllowed, the error for an invalid setting. */
function allowed<T>(parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    throw new NotAllowed(messageOf(error));
  }
}

/**
 * Parses a folder or an `s3://` URL. Returns an absolute path, the canonical URL, or null for an empty
 * string.
 */
export const optionalFolderOrBucket: Parser<string | null> = (raw, folder) =>
  isBucketUrl(String(raw)) ? allowed(() => parseBucketUrl(String(raw)).url) : optionalPath(raw, folder);

/** Returns the origin of an S3 endpoint, or null for an empty string. */
export const optionalEndpoint: Parser<string | null> = (raw) =>
  raw === '' ? null : allowed(() => parseEndpoint(String(raw)));

/** Parses a Region name. Returns null for an empty string. */
export const storeRegion: Parser<string | null> = (raw) => {
  if (raw === '') return null;
  if (!isStoreRegion(raw)) throw new NotAllowed('a name such as us-east-1');
  return raw;
};
