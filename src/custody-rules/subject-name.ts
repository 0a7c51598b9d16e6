/**
 * Helpers for the names of keys, buckets and objects ("subjects") that `custody`, `policy who-can` and
 * `audit who` all accept.
 */

const S3_ARN = 'arn:aws:s3:::';

export const SUBJECT_HELP = 'a key (id, ARN or alias), a bucket, or an object (s3://BUCKET/KEY)';

/** Converts the ARN of a bucket or object to `s3://...`. Other names are unchanged. */
export const normalizeSubject = (name: string): string =>
  name.startsWith(S3_ARN) ? `s3://${name.slice(S3_ARN.length)}` : name;

/** Returns the start of the key id in a name that a report abbreviated, such as `key 1234abcd…`. */
export const abbreviatedKeyId = (name: string): string | undefined =>
  /^(?:key |(?=.{8}[….]))([0-9a-fmrk-]{8})(?:…|\.\.\.)?$/.exec(name)?.[1];

/** Whether an ARN is that of the object `BUCKET/KEY`, or of the bucket `BUCKET` or one of its objects. */
export const isStoredAt = (arn: string, path: string): boolean =>
  arn === S3_ARN + path || (!path.includes('/') && arn.startsWith(`${S3_ARN}${path}/`));

/** A requested subject, actor or question is unknown or ambiguous. The message is meant for the user. */
export class SubjectError extends Error {
  override readonly name = 'SubjectError';
}

/**
 * Adds the Region to each label that several of an account's subjects have, such as an alias that exists in
 * two Regions. `Name` is the ARN of such a subject.
 */
export function distinctLabels<Subject extends { readonly Name: string; readonly Label: string }>(
  subjects: readonly Subject[],
): readonly Subject[] {
  const uses = Map.groupBy(subjects, ({ Label }) => Label);
  return subjects.map((subject) => {
    const { Name, Label } = subject;
    const region = Name.startsWith('arn:') && Name.split(':')[3];
    return region && uses.get(Label)?.length !== 1 ? { ...subject, Label: `${Label} (${region})` } : subject;
  });
}
