/**
 * Parses the AWS credentials files that the server's configuration names (AWS SDKs and Tools reference guide,
 * "Shared config and credentials files"). The CLI has its own parser in aws-profiles/. The server cannot
 * use that parser, because it never loads the AWS SDK.
 */
import type { AwsCredentials } from '@lockholm/base/aws/credentials';

export type { AwsCredentials };

export type AwsSection = Readonly<Record<string, string | undefined>>;

/**
 * Returns the settings of one `[section]` of a file. Nested settings, such as those under `s3 =`, are
 * skipped.
 */
export function parseSection(content: string, section: string): AwsSection {
  const settings = new Map<string, string>();
  let current: string | undefined;
  let depth = Infinity;
  for (const line of content.split('\n')) {
    const text = line.trim();
    const equals = text.indexOf('=');
    const indent = line.length - line.trimStart().length;
    if (text.startsWith('[')) [current, depth] = [text.slice(1, text.indexOf(']')).trim(), Infinity];
    else if (current === section && equals > 0 && indent <= depth && !/^[#;]/.test(text)) {
      depth = indent;
      settings.set(text.slice(0, equals).trim().toLowerCase(), text.slice(equals + 1).trim());
    }
  }
  return Object.fromEntries(settings);
}

/** Returns the access key in a section, or undefined if the key id or the secret key is missing. */
export function credentialsIn(section: AwsSection): AwsCredentials | undefined {
  const {
    aws_access_key_id: accessKeyId,
    aws_secret_access_key: secretAccessKey,
    aws_session_token: sessionToken,
  } = section;
  if (!accessKeyId || !secretAccessKey) return undefined;
  return { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) };
}
