/** Calls an XKS proxy as AWS KMS does. */
import { randomUUID } from 'node:crypto';
import { request as httpRequest } from 'node:http';
import { request as httpsRequest, type RequestOptions } from 'node:https';
import { text } from 'node:stream/consumers';
import aws4 from 'aws4';
import { waitFor } from './polling.ts';

/** The file that `lockholm xks create` writes. */
export interface ProxyFile {
  readonly XksProxyUriPath: string;
  readonly XksProxyAuthenticationCredential: Readonly<Record<'AccessKeyId' | 'RawSecretAccessKey', string>>;
}

export interface XksOptions {
  readonly method?: string;
  readonly service?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly tls?: RequestOptions;
}

export type XksAnswer = Readonly<Record<string, string>> & { readonly status: number };

export const requestMetadata = {
  awsPrincipalArn: 'arn:aws:iam::123456789012:user/Alice',
  kmsKeyArn: 'arn:aws:kms:eu-central-1:123456789012:key/1234abcd-12ab-34cd-56ef-1234567890ab',
  kmsOperation: 'Encrypt',
  kmsRequestId: randomUUID(),
};

/** `path` follows the proxy's own, such as `/keys/a/encrypt`. */
export const xksCaller =
  (endpoint: string, file: ProxyFile, tls: RequestOptions = {}) =>
  (path: string, input: object = {}, options: XksOptions = {}): Promise<XksAnswer> => {
    const { AccessKeyId, RawSecretAccessKey } = file.XksProxyAuthenticationCredential;
    const { method = 'POST', service = 'kms-xks-proxy' } = options;
    const body =
      method === 'POST' ? JSON.stringify({ requestMetadata, encryptionAlgorithm: 'AES_GCM', ...input }) : '';
    const url = new URL(endpoint + file.XksProxyUriPath + path);
    const headers = { 'Content-Type': 'application/json', ...options.headers };
    const signed = aws4.sign(
      {
        service,
        region: 'eu-central-1',
        method,
        host: url.host,
        path: url.pathname + url.search,
        headers,
        body,
      },
      { accessKeyId: AccessKeyId, secretAccessKey: RawSecretAccessKey },
    );
    const send = url.protocol === 'https:' ? httpsRequest : httpRequest;
    return new Promise((resolve, reject) => {
      send(url, { ...(options.tls ?? tls), method, headers: signed.headers }, (reply) => {
        text(reply).then((json) => resolve({ ...JSON.parse(json), status: reply.statusCode }), reject);
      })
        .on('error', reject)
        .end(body);
    });
  };

/**
 * Returns the status of each member of the fleet, once none is DEGRADED, which means only that a probe was
 * slow.
 */
export const fleetHealth = (call: ReturnType<typeof xksCaller>): Promise<readonly string[]> =>
  waitFor('a timely probe', async () => {
    const statuses = JSON.stringify(await call('/health')).match(/(?<="healthStatus":")\w+/g) ?? [];
    return !statuses.some((status) => status === 'DEGRADED') && statuses;
  });
