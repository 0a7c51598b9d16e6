/**
 * Formats the profile files that AWS SDKs and the `aws` command read (AWS SDKs and Tools reference guide,
 * "Shared config and credentials files").
 */

export interface ProfileKey {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

/**
 * Returns the text if it is safe in a profile, and throws otherwise. CLI commands write values that a server
 * has sent. With a line break, a hostile server could add `credential_process`, which makes AWS clients run a
 * program. With `$(command)`, it could run one in a shell that evaluates the output of `aws configure`.
 */
function word(text: string): string {
  if (/^[\w@+=:./[\]-]+$/.test(text)) return text;
  throw new Error(
    'A value for an AWS profile has a space, a control character or a shell metacharacter, so it was not used.',
  );
}

/**
 * Whether clients read the text back unchanged as the value of a setting. The format has no quoting, and `#`
 * or `;` after a space begins a comment.
 */
export const isProfileValue = (text: string): boolean => !/(?:^|\s)[#;]|\p{Cc}|^\s|\s$/u.test(text);

/** Formats the line that names a CA's file, or a comment with advice if a profile cannot hold its path. */
export const caBundleLine = (path: string): string =>
  isProfileValue(path)
    ? `ca_bundle = ${path}\n`
    : '# A profile cannot hold the path of the CA file. Set AWS_CA_BUNDLE to that path.\n';

/** A section of a credentials file. */
export const credentialsSection = (profile: string, key: ProfileKey): string =>
  `[${word(profile)}]
aws_access_key_id = ${word(key.accessKeyId)}
aws_secret_access_key = ${word(key.secretAccessKey)}
`;

/**
 * Formats a section of a config file, where every profile but `default` has a prefix. Without the S3 setting,
 * Python clients sign URLs and forms with Signature Version 2, which does not work with SSE-KMS.
 */
export const configSection = (profile: string, endpoint: string, region: string): string =>
  `[${profile === 'default' ? profile : `profile ${word(profile)}`}]
region = ${word(region)}
endpoint_url = ${word(endpoint)}
s3 =
  signature_version = s3v4
`;

/**
 * Formats the last line of a profile and the section that it refers to. Clients of S3 Control put the account
 * id before the host, which therefore must be a name. Returns an empty text unless the host is 127.0.0.1 or
 * ::1, which it replaces with `localhost`.
 */
export function s3ControlSection(profile: string, endpoint: string): string {
  const named = endpoint.replace(/\/\/(?:127\.0\.0\.1|\[::1\])(?=:|$)/, '//localhost');
  if (named === endpoint) return '';
  return `services = ${profile}-endpoints

[services ${profile}-endpoints]
s3_control =
  endpoint_url = ${named}
`;
}

/** Whether the name can be used in a section header without quoting. */
export const isProfileName = (name: string): boolean => /^[A-Za-z0-9][A-Za-z0-9_.@-]{0,127}$/.test(name);

/** Whether a credentials file has the profile. */
export const hasProfile = (text: string, profile: string): boolean =>
  text.split('\n').some((line) => /^\s*\[([^\]]*)\]/.exec(line)?.[1]?.trim() === profile);
