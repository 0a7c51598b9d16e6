/** S3 errors, as listed on the "Error responses" page of the API reference. */
import { RestXmlError } from '@lockholm/platform/api/rest-xml/error';

const error =
  (status: number, code: string) =>
  (message: string, elements: Readonly<Record<string, string>> = {}): RestXmlError =>
    new RestXmlError(status, code, message, { elements });

export const invalidRequest = error(400, 'InvalidRequest');
export const invalidUri = error(400, 'InvalidURI');
export const badRequest = error(400, 'BadRequest');
export const badDigest = error(400, 'BadDigest');
export const invalidDigest = error(400, 'InvalidDigest');
export const invalidBucketState = error(409, 'InvalidBucketState');
/**
 * This error and the next one are Lockholm's own. They reject a write of `lockholm migrate` that would copy a
 * version twice, or change a version that it did not copy.
 */
export const sourceVersionExists = (key: string): RestXmlError =>
  error(409, 'SourceVersionExists')(
    'This version was copied already, or does not follow the last one that was.',
    { Key: key },
  );
export const changedSinceCopy = (key: string): RestXmlError =>
  error(409, 'ChangedSinceCopy')('The object was written or deleted here, so no version is copied over it.', {
    Key: key,
  });
export const accessDenied = error(403, 'AccessDenied');
export const methodNotAllowed = (): RestXmlError =>
  error(405, 'MethodNotAllowed')('The specified method is not allowed against this resource.');
/** The error for a PUT with an upload id but no part number. */
export const uploadMethodNotAllowed = (): RestXmlError =>
  new RestXmlError(405, 'MethodNotAllowed', 'The specified method is not allowed against this resource.', {
    elements: { Method: 'PUT', ResourceType: 'UPLOAD' },
    headers: ['Allow', 'DELETE, POST, GET'],
  });
export const malformedPolicy = error(400, 'MalformedPolicy');
export const noSuchBucketPolicy = (bucket: string): RestXmlError =>
  error(404, 'NoSuchBucketPolicy')('The bucket policy does not exist', { BucketName: bucket });

export const noSuchCors = (bucket: string): RestXmlError =>
  error(404, 'NoSuchCORSConfiguration')('The CORS configuration does not exist', { BucketName: bucket });
export const noSuchLifecycle = (bucket: string): RestXmlError =>
  error(404, 'NoSuchLifecycleConfiguration')('The lifecycle configuration does not exist', {
    BucketName: bucket,
  });
export const noSuchConfiguration = (): RestXmlError =>
  error(404, 'NoSuchConfiguration')('The specified configuration does not exist.');
export const noSuchTagSet = (bucket: string): RestXmlError =>
  error(404, 'NoSuchTagSet')('The TagSet does not exist', { BucketName: bucket });
export const invalidTag = (message: string, key: string, value?: string): RestXmlError =>
  error(400, 'InvalidTag')(message, { TagKey: key, ...(value !== undefined && { TagValue: value }) });
export const malformedForm = (): RestXmlError =>
  error(400, 'MalformedPOSTRequest')('The body of your POST request is not well-formed multipart/form-data.');
export const requestTimeout = (): RestXmlError =>
  error(
    400,
    'RequestTimeout',
  )(
    'Your socket connection to the server was not read from or written to within the timeout period. Idle connections will be closed.',
  );
export const tooManyFields = (): RestXmlError =>
  error(
    400,
    'MaxPostPreDataLengthExceeded',
  )('Your POST request fields preceding the upload file were too large.');
export const invalidPolicyDocument = (what: string): RestXmlError =>
  error(400, 'InvalidPolicyDocument')(`Invalid Policy: ${what}`);
export const fileTooLarge = (size: number, max: number): RestXmlError =>
  error(400, 'EntityTooLarge')('Your proposed upload exceeds the maximum allowed size', {
    ProposedSize: String(size),
    MaxSizeAllowed: String(max),
  });
export const fileTooSmall = (size: number, min: number): RestXmlError =>
  error(400, 'EntityTooSmall')('Your proposed upload is smaller than the minimum allowed size', {
    ProposedSize: String(size),
    MinSizeAllowed: String(min),
  });
export const noSuchOwnershipControls = (bucket: string): RestXmlError =>
  error(404, 'OwnershipControlsNotFoundError')('The bucket ownership controls were not found', {
    BucketName: bucket,
  });
/** `elements` holds the bucket name or the account id. */
export const noSuchPublicAccessBlock = (elements: Readonly<Record<string, string>>): RestXmlError =>
  error(404, 'NoSuchPublicAccessBlockConfiguration')(
    'The public access block configuration was not found',
    elements,
  );

export const notImplemented = (what: string): RestXmlError =>
  error(
    501,
    'NotImplemented',
  )(`A header or query you provided implies functionality that is not implemented: ${what}`);
export const invalidArgument = (message: string, name: string, value?: string): RestXmlError =>
  error(400, 'InvalidArgument')(message, {
    ArgumentName: name,
    ...(value !== undefined && { ArgumentValue: value }),
  });
export const invalidEncryptionAlgorithm = (name: string, value: string): RestXmlError =>
  error(400, 'InvalidEncryptionAlgorithmError')(
    'The Encryption request you specified is not valid. Supported value: AES256.',
    { ArgumentName: name, ArgumentValue: value },
  );
export const invalidBucketOwner = (given: string): RestXmlError =>
  error(
    400,
    'InvalidBucketOwnerAWSAccountID',
  )(`The value of the expected bucket owner parameter must be an AWS Account ID... [${given}]`);
export const noSuchBucket = (bucket: string): RestXmlError =>
  error(404, 'NoSuchBucket')('The specified bucket does not exist', { BucketName: bucket });
export const noSuchKey = (key: string): RestXmlError =>
  error(404, 'NoSuchKey')('The specified key does not exist.', { Key: key });
export const noSuchObjectLock = (key: string): RestXmlError =>
  error(404, 'NoSuchObjectLockConfiguration')(
    'The specified object does not have a ObjectLock configuration',
    { Key: key },
  );
/** NoSuchKey for an object whose newest version is a delete marker. */
export class DeletedKey extends RestXmlError {
  readonly marker: { readonly version: string; readonly modified: number };

  constructor(key: string, marker: DeletedKey['marker']) {
    super(404, 'NoSuchKey', 'The specified key does not exist.', {
      elements: { Key: key },
      headers: ['x-amz-delete-marker', 'true', 'x-amz-version-id', marker.version],
    });
    this.marker = marker;
  }
}
export const noSuchVersion = (key: string, version: string): RestXmlError =>
  error(404, 'NoSuchVersion')('The specified version does not exist.', { Key: key, VersionId: version });
/** The requested version is a delete marker. `modified` is in milliseconds since the epoch. */
export const deleteMarkerNotAllowed = (version: string, modified: number): RestXmlError =>
  new RestXmlError(405, 'MethodNotAllowed', 'The specified method is not allowed against this resource.', {
    elements: { ResourceType: 'DeleteMarker' },
    headers: [
      'x-amz-delete-marker',
      'true',
      'x-amz-version-id',
      version,
      'Allow',
      'DELETE',
      'Last-Modified',
      new Date(modified).toUTCString(),
    ],
  });
export const noSuchUpload = (id: string): RestXmlError =>
  error(404, 'NoSuchUpload')(
    'The specified upload does not exist. The upload ID may be invalid, or the upload may have been aborted or completed.',
    { UploadId: id },
  );
/** The object was changed or deleted after a conditional upload began. */
export const conditionalConflict = (condition: string, key: string): RestXmlError =>
  error(409, 'ConditionalRequestConflict')(
    'The conditional request cannot succeed due to a conflicting operation against this resource.',
    { Condition: condition, Key: key },
  );
export const invalidPart = (number: number, etag: string): RestXmlError =>
  error(400, 'InvalidPart')(
    "One or more of the specified parts could not be found. The part may not have been uploaded, or the specified entity tag may not match the part's entity tag.",
    { PartNumber: String(number), ETag: etag },
  );
export const invalidPartOrder = (): RestXmlError =>
  error(
    400,
    'InvalidPartOrder',
  )('The list of parts was not in ascending order. Parts must be ordered by part number.');
export const entityTooSmall = (number: number, etag: string, size: number, min: number): RestXmlError =>
  error(400, 'EntityTooSmall')('Your proposed upload is smaller than the minimum allowed size', {
    ProposedSize: String(size),
    MinSizeAllowed: String(min),
    PartNumber: String(number),
    ETag: etag,
  });
export const invalidPartNumber = (number: number, count: number): RestXmlError =>
  error(416, 'InvalidPartNumber')('The requested partnumber is not satisfiable', {
    PartNumberRequested: String(number),
    ActualPartCount: String(count),
  });
export const invalidBucketName = (
  bucket: string,
  message = 'The specified bucket is not valid.',
): RestXmlError => error(400, 'InvalidBucketName')(message, { BucketName: bucket });
export const bucketExists = (bucket: string): RestXmlError =>
  error(409, 'BucketAlreadyExists')(
    'The requested bucket name is not available. The bucket namespace is shared by all users of the system. ' +
      'Please select a different name and try again.',
    { BucketName: bucket },
  );
export const bucketIsYours = (bucket: string): RestXmlError =>
  error(409, 'BucketAlreadyOwnedByYou')(
    'Your previous request to create the named bucket succeeded and you already own it.',
    { BucketName: bucket },
  );
export const bucketNotEmpty = (bucket: string, hasVersions: boolean): RestXmlError =>
  error(409, 'BucketNotEmpty')(
    `The bucket you tried to delete is not empty${hasVersions ? '. You must delete all versions in the bucket.' : ''}`,
    { BucketName: bucket },
  );
export const bucketNotCounted = (bucket: string): RestXmlError =>
  error(503, 'ServiceUnavailable')(
    'The server is recounting its objects, and cannot confirm yet that the bucket is empty. Please try again.',
    { BucketName: bucket },
  );
export const keyTooLong = (): RestXmlError => error(400, 'KeyTooLongError')('Your key is too long');
export const metadataTooLarge = (): RestXmlError =>
  error(400, 'MetadataTooLarge')('Your metadata headers exceed the maximum allowed metadata size');
export const preconditionFailed = (condition: string): RestXmlError =>
  error(412, 'PreconditionFailed')('At least one of the pre-conditions you specified did not hold', {
    Condition: condition,
  });
export const invalidRange = (range: string, size: number): RestXmlError =>
  new RestXmlError(416, 'InvalidRange', 'The requested range is not satisfiable', {
    elements: { RangeRequested: range, ActualObjectSize: String(size) },
    headers: ['Content-Range', `bytes */${size}`],
  });
export const wrongRegion = (given: string, region: string): RestXmlError =>
  new RestXmlError(
    400,
    'AuthorizationHeaderMalformed',
    `The authorization header is malformed; the region '${given}' is wrong; expecting '${region}'`,
    { elements: { Region: region }, headers: ['x-amz-bucket-region', region] },
  );
