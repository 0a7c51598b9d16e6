/** Parsers for the settings that describe an external S3 bucket: its `s3://` URL and its endpoint. */
import { messageOf } from '@lockholm/base/errors';
import { isBucketUrl, parseBucketUrl, parseEndpoint } from '@lockholm/platform/bucket/settings';
import { optionalPath, type Parser, type PathParser } from './parsers.ts';
import { NotAllowed } from './problems.ts';

/** Runs a parser, and converts its error to NotAllowed, the error for an invalid setting. */
function allowed<T>(parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    throw new NotAllowed(messageOf(error));
  }
}

/** Parses an `s3://` URL, and returns its canonical form. */
export const bucketUrl: Parser<string> = (raw) => {
  if (!isBucketUrl(String(raw))) throw new NotAllowed('s3://BUCKET/PREFIX');
  return allowed(() => parseBucketUrl(String(raw)).url);
};

/**
 * Parses a folder or an `s3://` URL. Returns an absolute path, the canonical URL, or null for an empty
 * string.
 */
export const optionalFolderOrBucket: PathParser<string | null> = (raw, folder) =>
  isBucketUrl(String(raw)) ? bucketUrl(raw) : optionalPath(raw, folder);

/** Returns the origin of an S3 endpoint, or null for an empty string. */
export const optionalEndpoint: Parser<string | null> = (raw) =>
  raw === '' ? null : allowed(() => parseEndpoint(String(raw)));
