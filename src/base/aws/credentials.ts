/** AWS credentials, and a check that makes them safe to save and print. */

/** An access key, and the session token if the key is temporary. */
export interface AwsCredentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

/**
 * Whether every part has only letters, digits and the characters of Base64, Base64url and JWTs.
 *
 * Check all credentials from a server before you save or print them. AWS's tools copy them into shell
 * commands without quoting, as in `eval "$(aws configure export-credentials --format env)"`, where a secret
 * key of `$(command)` would run on the user's machine.
 */
export const areWellFormed = ({ accessKeyId, secretAccessKey, sessionToken }: AwsCredentials): boolean =>
  [accessKeyId, secretAccessKey, ...(sessionToken === undefined ? [] : [sessionToken])].every((part) =>
    /^[\w+/=.-]{1,16384}$/.test(part),
  );
