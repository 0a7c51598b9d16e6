/**
 * The client with which CLI commands call the server's public APIs (the AWS JSON APIs, IAM and S3). Calls are
 * signed with a tenant's credentials, and are not retried.
 */
import type { Agent, IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { ApiFailure } from '@lockholm/base/aws/api-failure';
import {
  type ApiKind,
  describesObject,
  describeUnexpected,
  isFromService,
  isTransientStatus,
} from '@lockholm/base/aws/evidence';
import type { InputOf, Model, NameIn, OutputOf } from '@lockholm/base/aws/shapes/operation-model';
import { type AccountId, assertDefined, parseAccountId } from '@lockholm/base/ids';
import { asConnectionError } from '@lockholm/base/net/connection-error';
import { commandRoute, createAgent, type Route, readBody, startRequest } from '@lockholm/base/net/outgoing';
import { compileDecoder } from '@lockholm/platform/api/json/decode';
import { compileEncoder } from '@lockholm/platform/api/json/encode';
import { parseXml, type XmlNode } from '@lockholm/platform/api/rest-xml/xml';
import { parseXmlError, type S3Query, s3Path } from '@lockholm/platform/bucket/s3-wire';
import aws4 from 'aws4';
import { Failure } from '../terminal/failure.ts';
import { loadProfile, type Profile, type ProfileOptions, untrustedAdvice } from './api-profile.ts';

const MAX_REPLY_BYTES = 256 * 1024 * 1024;
/** A request fails if the server sends nothing for this long. */
const IDLE_MS = 300_000;
/** An unused connection is closed after five seconds, and does not keep the command running. */
const POOL = { keepAlive: true, timeout: 5000 };

export { ApiFailure };

export interface S3Request {
  readonly method: 'GET' | 'HEAD' | 'PUT' | 'POST' | 'DELETE';
  readonly bucket: string;
  /** The object key, not URI-encoded. */
  readonly key?: string | undefined;
  readonly query?: S3Query;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Buffer;
}

/** A buffered response. */
export interface ApiReply {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

type HttpRequest = Pick<S3Request, 'method' | 'headers' | 'body'> & { readonly path: string };
type JsonModel = Model & {
  readonly metadata: { readonly endpointPrefix: string };
};

/** A server, with the credential of an HSM host, which is sent as a bearer token instead of a signature. */
type HostProfile = Omit<Profile, 'credentials'> & { readonly bearer: string };

/**
 * A client for one server and profile. Methods reject with ApiFailure if the server refuses the call, and
 * with Failure if the server is unreachable or a gateway answers in its place.
 */
export class ApiClient {
  readonly #profile: Profile | HostProfile;
  readonly #route: Route;
  #agent: Agent | undefined;
  /** The options that selected the profile, for commands in messages. */
  readonly target: Partial<ProfileOptions>;
  readonly accessKeyId: string;

  constructor(
    profile: Profile | HostProfile,
    target: Partial<ProfileOptions> = {},
    route = commandRoute(profile.ca),
  ) {
    this.#route = route;
    this.target = target;
    this.accessKeyId = 'bearer' in profile ? '' : profile.credentials.accessKeyId;
    this.#profile = profile;
  }

  /**
   * Loads the profile that the options select, and returns a client for it.
   * @param service The service whose endpoint to use, named as in an ARN. The default is `MAIN_SERVICE`.
   */
  static async open(options: ProfileOptions, service?: string): Promise<ApiClient> {
    return new ApiClient(await loadProfile(options, process.env, service), options);
  }

  /** Closes the connections, which fails the calls that are still waiting. */
  close(): void {
    this.#agent?.destroy();
  }

  get region(): string {
    return this.#profile.region;
  }

  /** The certificates that the client trusts instead of the system's, in PEM. */
  get ca(): string | undefined {
    return this.#profile.ca;
  }

  get logKey(): string | undefined {
    return this.#profile.logKey;
  }

  get endpoint(): URL {
    return this.#profile.endpoint;
  }

  /**
   * Calls an AWS JSON operation. `model` is a module of `base/aws/shapes/`. Blobs are bytes, and times are
   * milliseconds.
   */
  async call<M extends JsonModel, N extends NameIn<M>>(
    model: M,
    name: N,
    input: InputOf<M, N>,
  ): Promise<OutputOf<M, N>> {
    const { targetPrefix, endpointPrefix } = model.metadata;
    const signingName = endpointPrefix === 'cloudhsmv2' ? 'cloudhsm' : endpointPrefix;
    const shapes = model.operations[name];
    const reply = await this.#send(signingName, {
      method: 'POST',
      path: '/',
      headers: { 'Content-Type': 'application/x-amz-json-1.1', 'X-Amz-Target': `${targetPrefix}.${name}` },
      body: shapes?.input ? compileEncoder(shapes.input)(input) : '{}',
    });
    if (reply.status !== 200) throw jsonFailure(reply);
    return shapes?.output ? compileDecoder(shapes.output)(JSON.parse(reply.body.toString())) : undefined;
  }

  /** Calls an operation of IAM, and returns its result element if it has one. */
  iam(Action: string, input: Readonly<Record<string, string>>): Promise<XmlNode | undefined> {
    return this.#query('iam', Action, { Version: '2010-05-08', ...input });
  }

  /** Returns the id of the caller's account. This needs no permission. */
  async fetchAccountId(): Promise<AccountId> {
    const identity = await this.#query('sts', 'GetCallerIdentity', { Version: '2011-06-15' });
    return assertDefined(parseAccountId(identity?.one('Account')?.text ?? ''), 'account');
  }

  async #query(service: string, Action: string, input: Readonly<Record<string, string>>) {
    const body = new URLSearchParams({ Action, ...input }).toString();
    const reply = await this.#send(service, { method: 'POST', path: '/', body });
    if (reply.status !== 200) throw xmlFailure(reply, 'ErrorResponse') ?? new ApiFailure(reply.status);
    return parseXml(reply.body, `${Action}Response`).one(`${Action}Result`);
  }

  /** Sends a path-style S3 request, and buffers the response. */
  async s3({ bucket, key, query, ...request }: S3Request): Promise<ApiReply> {
    const path = s3Path(bucket, key, query);
    const reply = await this.#exchange('s3', { ...request, path });
    // A long copy, or the completion of a multipart upload, can fail after the server has sent status 200.
    const late = request.method !== 'GET' && reply.body.includes('<Error>') && xmlFailure(reply);
    if (late) throw late;
    const isObject = request.method === 'GET' && key !== undefined && reply.status < 300;
    if (!isObject || !describesObject(reply.headers)) this.#requireEvidence('s3', reply);
    if (reply.status >= 300) throw xmlFailure(reply) ?? new ApiFailure(reply.status);
    return reply;
  }

  async #send(service: string, request: HttpRequest): Promise<ApiReply> {
    const reply = await this.#exchange(service, request);
    this.#requireEvidence('rpc', reply);
    return reply;
  }

  /** Throws the Failure of an unreachable server if a reply did not come from the server. */
  #requireEvidence(api: ApiKind, reply: ApiReply): void {
    if (isTransientStatus(reply.status) || isFromService(api, reply)) return;
    const cause = new Error(describeUnexpected(reply.status));
    throw new Failure(
      `The call to ${this.endpoint.origin} failed: ${cause.message}. Check that the server runs, and the profile's endpoint_url.`,
      undefined,
      cause,
    );
  }

  async #authenticate(service: string, { method, path, headers, body }: HttpRequest) {
    const profile = this.#profile;
    if ('bearer' in profile)
      return { path, headers: { ...headers, Authorization: `Bearer ${profile.bearer}` } };
    const { endpoint, region, renew } = profile;
    return aws4.sign(
      { service, region, method, host: endpoint.host, path, headers: { ...headers }, body: body ?? '' },
      (await renew?.()) ?? profile.credentials,
    );
  }

  async #exchange(service: string, request: HttpRequest): Promise<ApiReply> {
    const { method, body = '' } = request;
    const { endpoint, caFile, tls } = this.#profile;
    const signed = await this.#authenticate(service, request);
    try {
      this.#agent ??= createAgent(endpoint, this.#route, { ...POOL, ...tls });
      const agent = this.#agent;
      return await new Promise<ApiReply>((resolve, reject) => {
        const options = { method, path: signed.path, headers: signed.headers, timeout: IDLE_MS };
        const call = startRequest(endpoint, agent, options);
        call.on('response', (reply) => readReply(reply).then(resolve, reject));
        call.on('timeout', () => call.destroy(new Error(`no response for ${IDLE_MS / 1000} seconds`)));
        call.on('error', reject).end(body);
      });
    } catch (error) {
      const { code, message } = asConnectionError(error);
      const advice =
        untrustedAdvice(error, caFile) ??
        (code === 'EPROXY'
          ? 'Check HTTPS_PROXY and NO_PROXY.'
          : "Check that the server runs, and the profile's endpoint_url and ca_bundle.");
      throw new Failure(`The call to ${endpoint.origin} failed: ${message}. ${advice}`, undefined, error);
    }
  }
}

async function readReply(reply: IncomingMessage): Promise<ApiReply> {
  return {
    status: reply.statusCode ?? 0,
    headers: reply.headers,
    body: await readBody(reply, MAX_REPLY_BYTES),
  };
}

function jsonFailure({ status, body }: ApiReply): ApiFailure {
  try {
    const { __type, message, Message } = JSON.parse(body.toString());
    return new ApiFailure(status, __type.split('#').at(-1), message ?? Message);
  } catch {
    return new ApiFailure(status);
  }
}

function xmlFailure({ status, body }: ApiReply, root?: string): ApiFailure | undefined {
  const error = parseXmlError(body, root);
  return (
    error &&
    new ApiFailure(status, error.code, error.detail ? `${error.message}: ${error.detail}` : error.message)
  );
}
