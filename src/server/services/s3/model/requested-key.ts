/**
 * The KMS key under which a request writes, for policies and for the write.
 *
 * A client can name one key in four ways, or leave it to the bucket's default. A policy that saw only that
 * text would ban a key in one spelling and admit it in another. So policies see the key's ARN.
 *
 * The name is resolved only if KMS would let the caller use the key. Otherwise policies see the text, whether
 * or not it names a key: a caller can write policies of its own, and could use them to probe the aliases of
 * another account.
 *
 * The write still gives KMS the name as it was written, because key policies can test `kms:RequestAlias`. An
 * alias can move in between, so the write fails unless KMS used the key that policies saw.
 */

import type { ConditionValues } from '../../../../base/aws/call.ts';
import { parseKmsArn } from '../../../../base/ids.ts';
import { overtaken } from './early-reply.ts';

export class RequestedKey {
  readonly #name: string;
  readonly #isOmitted: boolean;
  readonly #resolve: () => Promise<string | undefined>;
  /** The key as policies see it. It is undefined until one of them tests the key, or the key is used. */
  #seen: Promise<string> | undefined;

  /** `isOmitted` means that the name is a default. `resolve` finds its ARN, if the caller may use it. */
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

  /** Records the key that KMS used. Rejects with SlowDown if policies saw another. */
  async confirm(keyArn: string): Promise<void> {
    this.#seen ??= Promise.resolve(keyArn);
    if ((await this.#seen) !== keyArn) throw overtaken();
  }
}

/** Returns the condition values for a key. A policy may also name it by its id, or as the request did. */
export function keyValues(keyArn: string, asWritten = keyArn): NonNullable<ConditionValues> {
  const id = /^key\/(.+)$/.exec(parseKmsArn(keyArn)?.resource ?? '')?.[1];
  return Object.assign([keyArn], { otherNames: [asWritten, ...(id === undefined ? [] : [id])] });
}
