/**
 * S3's REST-XML protocol. The method, path, query and, for virtual-hosted buckets, the host name select the
 * operation (S3 API reference).
 *
 * S3 differs from the other services in two ways. A body can be 5 GiB, far too much to buffer, so the content
 * of an object is streamed and checked while it is read. Also, a request can be signed in a header, a URL or
 * a form, or not at all. So `route` chooses for each request both how its body is read and how it is
 * authenticated. The pipeline then treats it like any other call.
 */
import { hash } from 'node:crypto';
import type { Service, Signature } from '@lockholm/base/aws/call';
import type { Clock } from '@lockholm/base/clock';
import { ServiceError } from '@lockholm/base/errors';
import { assertDefined, parseAccountId, type Region } from '@lockholm/base/ids';
import type { HttpHead } from '@lockholm/base/net/http-head';
import { isSignedForS3, type ServerNames } from '@lockholm/platform/api/bucket-host';
import type { BufferedRoute, Protocol, Reply, Route, StreamedRoute } from '@lockholm/platform/api/protocol';
import { errorReply, requestIdHeaders } from '@lockholm/platform/api/rest-xml/error-reply';
import { declaredHash, openPayload, type Payload } from '@lockholm/platform/api/rest-xml/payload';
import { DECLARATION, MAX_SHORT_XML, writeXml, XML_TYPE } from '@lockholm/platform/api/rest-xml/xml';
import { type BoundOperation, bindOperations, type Fields } from '@lockholm/platform/api/services';
import type {
  Authenticated,
  Authenticator,
  FormAuthenticator,
  SignedV2,
} from '@lockholm/platform/auth/authenticator';
import { isPresigned } from '@lockholm/platform/auth/sigv4/presigned';
import { UnservedRegion } from '@lockholm/platform/auth/sigv4/verifier';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import {
  invalidArgument,
  invalidBucketOwner,
  invalidRequest,
  notImplemented,
  wrongRegion,
} from '../errors.ts';
import { customerKeysOf } from '../model/customer-key.ts';
import { EarlyReply } from '../model/early-reply.ts';
import { isAccessPoint } from '../model/names.ts';
import { getBucket } from '../model/rows.ts';
import type { S3Answer, S3Operation } from '../operation.ts';
import { operationTable } from '../operations/index.ts';
import { accountRequest, isAccountRequest } from '../operations/shared/account-operation.ts';
import { COPY_SOURCE } from '../operations/shared/copy-source.ts';
import {
  createRequest,
  isS3Path,
  parseRequestTarget,
  type RequestTarget,
  type S3Request,
} from '../operations/shared/request.ts';
import { AnonymousAccess } from './anonymous-access.ts';
import type { S3Input } from './authorization.ts';
import { BucketCors } from './bucket-cors.ts';
import { clientErrorOf } from './client-errors.ts';
import { checkSupported, findOperation, oldSignature } from './find-operation.ts';
import { checkAddress } from './host-checks.ts';
import { PostedForm } from './posted-form.ts';
import { isPresignedV2, parsePresignedV2, withoutSignatureV2 } from './signature-v2.ts';

const NAMESPACE = 'http://s3.amazonaws.com/doc/2006-03-01/';
/** Returns the start of a response whose headers are sent before the operation has finished. */
const openingOf = (headers: readonly string[] | undefined) =>
  headers && { status: 200, headers, contentType: XML_TYPE, requestIdHeaders, body: DECLARATION };
/** S3's size limit for a single PutObject. */
const OBJECT_MAX = 5 * 1024 ** 3;
const SCOPE = /\/s3\/aws4_request\b/;
/** Signature Version 2, in a header. */
const isVersion2 = (credential: string): boolean => credential.startsWith('AWS ');

export interface S3ProtocolOptions {
  /** The Region to suggest to clients that ask for one that is not served. */
  readonly home: Region;
  /** The Regions that are served. An empty list means all. */
  readonly regions: readonly Region[];
  readonly names: ServerNames;
  /** Whether clients may send customer-provided keys (SSE-C). */
  readonly takesCustomerKeys: boolean;
  /** Used to read bucket policies and CORS configurations. */
  readonly rows: Rows;
  readonly clock: Clock;
  /** The unsigned requests per second allowed for an account's buckets. 0 refuses all. */
  readonly anonymousRequests: () => number;
  /** Whether URLs and forms may have Signature Version 2. */
  readonly takesSignatureV2: boolean;
}

/** Routes and decodes S3 requests for the request pipeline, and encodes their responses. */
export class S3Protocol implements Protocol {
  readonly authenticator: Authenticator;
  readonly crossOrigin: BucketCors;
  readonly #bound: ReadonlyMap<string, BoundOperation>;
  readonly #home: Region;
  readonly #regions: readonly Region[];
  readonly #names: ServerNames;
  readonly #takesCustomerKeys: boolean;
  readonly #signatures: FormAuthenticator;
  readonly #takesSignatureV2: boolean;
  readonly #rows: Rows;
  readonly #clock: Clock;
  readonly #anonymous: AnonymousAccess;
  /**
   * For requests whose body comes in signed chunks: the signing key and first signature, saved during
   * authentication, with which the chunks are verified.
   */
  readonly #seeds = new WeakMap<HttpHead, NonNullable<Authenticated['chunkSeed']>>();

  /** `signatures` MUST verify S3 paths as they were sent, without normalising them. */
  constructor(
    signatures: Authenticator & FormAuthenticator,
    service: Service,
    {
      home,
      regions,
      names,
      rows,
      clock,
      takesCustomerKeys,
      takesSignatureV2,
      anonymousRequests,
    }: S3ProtocolOptions,
  ) {
    this.#signatures = signatures;
    this.#takesSignatureV2 = takesSignatureV2;
    this.#rows = rows;
    this.#clock = clock;
    this.#anonymous = new AnonymousAccess({ rows, clock, requestsPerSecond: anonymousRequests });
    this.#takesCustomerKeys = takesCustomerKeys;
    this.crossOrigin = new BucketCors(rows, names);
    this.#home = home;
    this.#regions = regions;
    this.#names = names;
    this.#bound = new Map(bindOperations(service).map((bound) => [bound.operation.name, bound]));
    this.authenticator = {
      authenticate: (head, service, hash) => this.#authenticate(signatures, head, service, hash),
    };
  }

  route(head: HttpHead): Route | ServiceError | undefined {
    if (!this.#isForS3(head)) return undefined;
    try {
      if (isVersion2(credentialText(head))) throw oldSignature();
      const named = this.#targetOf(head);
      // Skip the host name check for S3 Control, whose clients put the account id in front of the host name.
      if (named.on !== 'account') checkAddress(head, this.#names.meaningOf(head));
      if (isAccessPoint(named.bucket)) throw notImplemented('access points');
      const copies = (head.get(COPY_SOURCE) ?? named.query.get(COPY_SOURCE)) !== undefined;
      const isV4 = credentialText(head) !== '' || isPresigned(head);
      const isV2 = isPresignedV2(named);
      if (isV2 && isV4) throw invalidArgument('Only one auth mechanism allowed', 'Authorization');
      const found = findOperation(
        operationTable,
        head.method,
        isV2 ? withoutSignatureV2(named) : named,
        copies,
      );
      if (found.body === 'form') return this.#posted(found, named);
      const declared = declaredHash(head);
      if (found.body !== 'object' && declared.startsWith('STREAMING-'))
        throw invalidRequest('This operation takes no body in aws-chunked.');
      const route =
        found.body === 'object' ? this.#streamed(found, named) : this.#buffered(found, named, declared);
      if (isV4) return route;
      const authenticate = () => {
        if (!isV2) return this.#anonymous.accept(found, named);
        const signed = parsePresignedV2(found, head, named, this.#clock.now());
        return this.#authenticateV2(head, signed, named, {
          type: 'REST-QUERY-STRING',
          payloadHash: declared,
        });
      };
      return { ...route, authenticator: { authenticate } };
    } catch (error) {
      if (error instanceof ServiceError) return error;
      throw error;
    }
  }

  errorReply(error: ServiceError): Reply {
    const clientError =
      error instanceof UnservedRegion ? wrongRegion(error.requestedRegion, this.#home) : clientErrorOf(error);
    return errorReply(clientError, isAccountRequest);
  }

  /** Whether a request is for S3: it is signed for S3, or it has no signature and names a bucket. */
  #isForS3(head: HttpHead): boolean {
    if (!isS3Path(head.path)) return head.path.startsWith('/') && isSignedForS3(head);
    const credential = credentialText(head);
    if (credential === '')
      return (
        parseRequestTarget(head, this.#names).bucket !== '' || this.#names.meaningOf(head).is === 'ambiguous'
      );
    return SCOPE.test(credential) || isVersion2(credential);
  }

  #targetOf(head: HttpHead): RequestTarget {
    return accountRequest(head) ?? parseRequestTarget(head, this.#names);
  }

  #streamed(declaration: S3Operation, named: RequestTarget): StreamedRoute {
    return {
      streamed: true,
      bound: this.#boundOf(declaration),
      bodyLimit: OBJECT_MAX,
      body: (head, source) => openPayload(head, source, OBJECT_MAX, () => this.#seeds.get(head)),
      decode: (head, body) =>
        this.#decode(declaration, createRequest(head, named, { payload: body as Payload })),
      encode,
    };
  }

  /** Routes a form upload. It is authenticated by its fields, which precede the file. */
  #posted(declaration: S3Operation, named: RequestTarget): StreamedRoute {
    let form: PostedForm | undefined;
    return {
      ...this.#streamed(declaration, named),
      body: (head, source) => {
        form = new PostedForm(head, source);
        return form;
      },
      authenticator: {
        authenticate: async (head, service) => {
          const posted = assertDefined(form, 'form');
          const signed = await posted.readFields();
          if (signed === undefined) return this.#anonymous.accept(declaration, named);
          const sender =
            'accessKeyId' in signed
              ? await this.#authenticateV2(head, signed, named, {
                  type: 'POST',
                  payloadHash: 'UNSIGNED-PAYLOAD',
                })
              : await this.#signatures.authenticateForm(head, signed, service);
          posted.checkPolicy(named.bucket, this.#clock.now());
          return sender.hasPlaceholderRegion ? this.#inBucketRegion(sender, named) : sender;
        },
      },
      decode: (head, body) => {
        checkSupported({ ...declaration, headers: {} }, { head });
        return this.#decode(declaration, (body as PostedForm).request(head, named));
      },
    };
  }

  #buffered(declaration: S3Operation, named: RequestTarget, declared: string): BufferedRoute {
    const early = declaration.isLong && new EarlyReply();
    return {
      streamed: false,
      bound: this.#boundOf(declaration),
      // A GET may have a small body, which is ignored as on S3.
      bodyLimit:
        declaration.bodyLimit ??
        (declaration.body === 'document' || declaration.method === 'GET' ? MAX_SHORT_XML : 0),
      payloadHash: () => declared,
      ...(early && { opening: () => openingOf(early.send()) }),
      decode: (head, body) => {
        if (declared !== 'UNSIGNED-PAYLOAD' && declared !== hash('sha256', body, 'hex'))
          throw payloadHashMismatch();
        return this.#decode(declaration, createRequest(head, named, { body }), early);
      },
      encode,
    };
  }

  #decode(declaration: S3Operation, request: S3Request, early?: EarlyReply): Fields | Promise<Fields> {
    const { head, bucket, key } = request;
    checkSupported(declaration, request);
    const owner = head.get('x-amz-expected-bucket-owner');
    if (owner !== undefined && parseAccountId(owner) === undefined) throw invalidBucketOwner(owner);
    const customerKeys = customerKeysOf(head, !declaration.readOnly, this.#takesCustomerKeys);
    const fieldsOf = (input: unknown) =>
      ({ bucket, key, owner, request, customerKeys, early, input }) satisfies S3Input;
    const input = declaration.decode(request);
    return input instanceof Promise ? input.then(fieldsOf) : fieldsOf(input);
  }

  #boundOf({ name }: S3Operation): BoundOperation {
    const bound = this.#bound.get(name);
    if (bound === undefined) throw new TypeError(`${name} is not in the service`);
    return bound;
  }

  /**
   * Verifies a Signature Version 2 request. Such a signature has no Region, so the call runs in the bucket's
   * Region.
   */
  async #authenticateV2(
    head: HttpHead,
    signed: SignedV2,
    { bucket }: RequestTarget,
    facts: Pick<Signature, 'type' | 'payloadHash'>,
  ): Promise<Authenticated> {
    if (!this.#takesSignatureV2) throw oldSignature();
    const region = (await getBucket(this.#rows, bucket))?.value.region ?? this.#home;
    const caller = await this.#signatures.authenticateV2(head, signed, region);
    return { caller, region, signature: { ...facts, isVersion2: true, time: 0 } };
  }

  /**
   * Moves a request to the Region of its bucket, if the bucket exists. Policy conditions, KMS and the audit
   * log then all see that Region. Rejects with UnservedRegion if the server no longer serves it.
   */
  async #inBucketRegion(sender: Authenticated, { bucket }: RequestTarget): Promise<Authenticated> {
    const region = (await getBucket(this.#rows, bucket))?.value.region ?? sender.region;
    if (this.#regions.length > 0 && !this.#regions.includes(region)) throw new UnservedRegion(region);
    return { ...sender, region };
  }

  #authenticate(
    signatures: Authenticator,
    head: HttpHead,
    ...rest: [service: string, payloadHash: string]
  ): Authenticated | Promise<Authenticated> {
    const keep = (found: Authenticated): Authenticated | Promise<Authenticated> => {
      if (found.chunkSeed !== undefined) this.#seeds.set(head, found.chunkSeed);
      return found.hasPlaceholderRegion ? this.#inBucketRegion(found, this.#targetOf(head)) : found;
    };
    const found = signatures.authenticate(head, ...rest);
    return found instanceof Promise ? found.then(keep) : keep(found);
  }
}

/**
 * Returns the text with the request's credential: the Authorization header, the query, or the empty string.
 */
function credentialText(head: HttpHead): string {
  const header = head.get('authorization');
  if (header !== undefined) return header;
  return head.query.includes('X-Amz-Credential=') ? head.query.replaceAll(/%2[fF]/g, '/') : '';
}

function encode(output: unknown): Reply {
  const { status = 200, headers = [], xml, json, stream } = output as S3Answer;
  const reply = { status, headers, requestIdHeaders };
  if (stream !== undefined) return { ...reply, body: '', stream };
  if (json !== undefined) return { ...reply, contentType: 'application/json', body: json };
  if (xml === undefined) return { ...reply, body: '' };
  return { ...reply, contentType: XML_TYPE, body: writeXml(xml[0], xml[1], NAMESPACE) };
}

const payloadHashMismatch = (): ServiceError =>
  new ServiceError(
    'XAmzContentSHA256Mismatch',
    "The provided 'x-amz-content-sha256' header does not match what was computed.",
  );
