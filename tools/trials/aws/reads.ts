/** Decides whether a request to AWS only reads settings. It judges the bytes, and trusts no client. */
import { calls } from '../../../src/custody-aws/collect/calls.ts';

export interface AwsRequest {
  /** The service and the Region in the scope of the signature. AWS refuses those of another endpoint. */
  readonly service: string;
  readonly region: string;
  readonly method: string;
  readonly url: URL;
  /** The header X-Amz-Target. */
  readonly target: string | undefined;
  readonly body: Buffer;
}

/** The only content that may be read: that which the trial itself has created. */
export interface OwnContent {
  readonly bucket: string;
  readonly ciphertext: Uint8Array;
}

export interface Verdict {
  /** The name of the call. It has no name of a resource. */
  readonly call: string;
  readonly isAllowed: boolean;
}

/** A prefix would not do: GetSecretValue returns content, and GetSessionToken a credential. */
const READS = new Set([
  ...Object.keys(calls).map((call) => call.replace(/^tag:/, 'tagging:')),
  'sts:GetCallerIdentity',
]);

/** In these APIs, the method says whether a request reads. In the others, even a GET can write. */
const REST_SERVICES = ['backup', 'eks', 'elasticfilesystem', 'es', 'lambda', 's3'];

export function evaluateRequest(request: AwsRequest, own?: OwnContent): Verdict {
  const { service, method, url, target, body } = request;
  const names = [
    ...(target === undefined ? [] : [target.slice(target.lastIndexOf('.') + 1)]),
    ...url.searchParams.getAll('Action'),
    ...new URLSearchParams(`${body}`).getAll('Action'),
  ];
  if (REST_SERVICES.includes(service)) {
    const isRead = ['GET', 'HEAD'].includes(method) && names.length === 0 && body.length === 0;
    const { call, isAllowed } =
      service === 's3' ? evaluateS3(request, own) : { call: method, isAllowed: true };
    return { call: `${service}:${call}`, isAllowed: isRead && isAllowed };
  }
  const [name = ''] = names;
  if (names.length !== 1 || !/^[A-Za-z]+$/.test(name))
    return { call: `${service}:unknown`, isAllowed: false };
  const call = `${service}:${name}`;
  return { call, isAllowed: READS.has(call) || (call === 'kms:Decrypt' && isOwnCiphertext(body, own)) };
}

function evaluateS3({ region, method, url }: AwsRequest, own?: OwnContent): Verdict {
  const { hostname, pathname, searchParams } = url;
  const end = hostname.lastIndexOf(`s3.${region}.`);
  if (end < 0) return { call: `${method} account`, isAllowed: hostname.includes(`.s3-control.${region}.`) };
  const [bucket, ...key] = (end === 0 ? pathname.slice(1) : hostname.slice(0, end - 1) + pathname).split('/');
  const isObject = key.join('/') !== '';
  const subresources = [...searchParams].flatMap(([name, value]) =>
    value === '' && name !== 'prefix' ? `?${name}` : [],
  );
  return {
    call: `${method} ${isObject ? 'object' : bucket ? 'bucket' : 'buckets'}${subresources.join('')}`,
    isAllowed: !isObject || bucket === own?.bucket,
  };
}

function isOwnCiphertext(body: Buffer, own?: OwnContent): boolean {
  return own !== undefined && JSON.parse(`${body}`).CiphertextBlob === Buffer.from(own.ciphertext).toBase64();
}
