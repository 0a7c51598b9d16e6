/** The settings that go with an `s3://` URL. */
import { messageOf } from '../../base/errors.ts';
import { isBucketUrl, parseBucketUrl, parseEndpoint } from '../platform/bucket/settings.ts';
import { optionalPath, type Parser } from './parsers.ts';
import { NotAllowed } from './problems.ts';

function allowed<T>(parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    throw new NotAllowed(messageOf(error));
  }
}

/** Like `optionalPath`, but returns an `s3://` URL in its canonical form. */
export const optionalFolderOrBucket: Parser<string | null> = (raw, folder) =>
  isBucketUrl(String(raw)) ? allowed(() => parseBucketUrl(String(raw)).url) : optionalPath(raw, folder);

/** Returns the origin of a store, or null for an empty string. */
export const optionalEndpoint: Parser<string | null> = (raw) =>
  raw === '' ? null : allowed(() => parseEndpoint(String(raw)));

/** Other stores name their Regions freely, such as `auto` or `garage`. */
export const storeRegion: Parser<string> = (raw) => {
  if (typeof raw !== 'string' || !/^[\w-]{1,64}$/.test(raw)) throw new NotAllowed('a name such as us-east-1');
  return raw;
};
