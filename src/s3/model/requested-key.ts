/**
 * Resolves the KMS key of a write, so that policies evaluate the same key that the write uses.
 *
 * A client can identify a key by id, ARN, alias or alias ARN, or rely on the bucket's default. If policies
 * saw only the request's text, a Deny could be evaded with another spelling. Policies therefore see the key's
 * ARN.
 *
 * The name is resolved only if KMS would let the caller use the key. Otherwise policies see the text as it
 * is, whether or not such a key exists. Without this rule, callers could write policies that probe the
 * aliases of another account.
 *
 * The write still passes the original name to KMS, because key policies can test `kms:RequestAlias`. An alias
 * can be repointed in between, so the write fails unless KMS used the key that the policies saw.
 */

import type { ConditionValues } from '@lockholm/base/aws/call';
import { parseKmsArn } from '@lockholm/base/ids';
import { lostRaceError } from './early-reply.ts';

/** The KMS key of one write. Its name is resolved at most once, and only if a policy tests the key. */
export class RequestedKey {
  readonly #name: string;
  readonly #isOmitted: boolean;
  readonly #resolve: () => Promise<string | undefined>;
  /** The key as policies see it. It is undefined until a policy tests the key, or the key is used. */
  #seen: Promise<string> | undefined;

  /**
   * @param isOmitted Whether `name` is a default, because the request specified no key.
   * @param resolve Returns the key's ARN, or undefined if the caller may not use the key.
   */
  constructor(name: string, isOmitted: boolean, resolve: () => Promise<string | undefined>) {
    this.#name = name;
    this.#isOmitted = isOmitted;
    this.#resolve = resolve;
  }

  /** Returns the values of `s3:x-amz-server-side-encryption-aws-kms-key-id`. */
  async conditionValues(): Promise<ConditionValues> {
    this.#seen ??= this.#resolve().then((arn) => arn ?? this.#name);
    const values = keyValues(await this.#seen, this.#name);
    return this.#isOmitted ? Object.assign(values, { isOmitted: true } as const) : values;
  }

  /** Records the key that KMS used. Rejects with SlowDown if policies saw a different key. */
  async confirm(keyArn: string): Promise<void> {
    this.#seen ??= Promise.resolve(keyArn);
    if ((await this.#seen) !== keyArn) throw lostRaceError();
  }
}

/** Returns the condition values for a key. A policy may also name it by its id, or as the request did. */
export function keyValues(keyArn: string, asWritten = keyArn): NonNullable<ConditionValues> {
  const id = /^key\/(.+)$/.exec(parseKmsArn(keyArn)?.resource ?? '')?.[1];
  return Object.assign([keyArn], { otherNames: [asWritten, ...(id === undefined ? [] : [id])] });
}
