/** The stock SDKs for one endpoint. */
import { KMS } from '@aws-sdk/client-kms';
import { S3 } from '@aws-sdk/client-s3';
import { AwsClient } from 'aws4fetch';

export interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

const region = 'us-east-1';

export class Client {
  readonly kms: KMS;
  readonly s3: S3;
  readonly endpoint: string;
  readonly #credentials: Credentials;
  readonly #attempts: number;
  readonly #others = new Map<Credentials, KMS>();

  constructor(endpoint: string, credentials: Credentials, attempts: number) {
    this.endpoint = endpoint;
    this.#credentials = credentials;
    this.#attempts = attempts;
    this.kms = this.kmsAs(credentials);
    this.s3 = new S3({ ...this.#options(credentials), forcePathStyle: true });
  }

  get retries(): boolean {
    return this.#attempts > 1;
  }

  kmsAs(credentials: Credentials): KMS {
    return this.#others.getOrInsertComputed(credentials, () => new KMS(this.#options(credentials)));
  }

  /**
   * Calls IAM, whose SDK the project does not depend on. It retries like the SDKs, and rejects with the
   * error's code as name.
   */
  async iam(Action: string, input: Record<string, string>) {
    const body = String(new URLSearchParams({ Action, Version: '2010-05-08', ...input }));
    const headers = { 'Content-Type': 'application/x-www-form-urlencoded' };
    const aws = new AwsClient({ ...this.#credentials, region, service: 'iam', retries: this.#attempts - 1 });
    const send = (left: number): Promise<Response> =>
      aws
        .fetch(this.endpoint, { headers, body })
        .catch((error) => (left > 1 ? send(left - 1) : Promise.reject(error)));
    const response = await send(this.#attempts);
    const text = await response.text();
    const element = (name: string) => text.split(`<${name}>`)[1]?.split('<')[0] ?? '';
    const $metadata = { requestId: element('RequestId'), httpStatusCode: response.status };
    if (!response.ok)
      throw Object.assign(new Error(element('Message')), { name: element('Code'), $metadata });
    return { element, $metadata };
  }

  /** The SDK writes to the object that it gets, so it gets a copy. */
  #options(credentials: Credentials) {
    return { endpoint: this.endpoint, region, credentials: { ...credentials }, maxAttempts: this.#attempts };
  }
}
