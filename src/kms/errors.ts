/** The errors of KMS, with the messages that AWS sends and clients match on. */
import { ServiceError, validationError } from '@lockholm/base/errors';

const error = (code: string) => (message: string) => new ServiceError(code, message);
/** Defines an error that AWS sends without a message. */
const silent = (code: string) => () => new ServiceError(code);

export const notFound = error('NotFoundException');
export const alreadyExists = error('AlreadyExistsException');
export const invalidArn = error('InvalidArnException');
export const invalidState = error('KMSInvalidStateException');
export const limitExceeded = error('LimitExceededException');
export const malformedPolicy = error('MalformedPolicyDocumentException');
export const tagError = error('TagException');
export const unsupported = error('UnsupportedOperationException');
export const invalidKeyUsage = error('InvalidKeyUsageException');
export const expiredImportToken = error('ExpiredImportTokenException');
export const invalidImportToken = error('InvalidImportTokenException');
export const incorrectKeyMaterial = error('IncorrectKeyMaterialException');
export const throttled = error('ThrottlingException');
export const storeInvalidState = error('CustomKeyStoreInvalidStateException');
export const storeNameInUse = error('CustomKeyStoreNameInUseException');
export const storeHasKeys = error('CustomKeyStoreHasCMKsException');
export const externalKeyInUse = error('XksKeyAlreadyInUseException');
export const clusterInUse = error('CloudHsmClusterInUseException');
export const clusterNotActive = error('CloudHsmClusterNotActiveException');
export const clusterNotRelated = error('CloudHsmClusterNotRelatedException');
export const clusterInvalidConfiguration = error('CloudHsmClusterInvalidConfigurationException');
export const incorrectTrustAnchor = error('IncorrectTrustAnchorException');

/** Creates the NotFoundException for a key. */
export const keyDoesNotExist = (arn: string): ServiceError => notFound(`Key '${arn}' does not exist`);
/** Creates the NotFoundException for an alias. */
export const aliasNotFound = (arn: string): ServiceError => notFound(`Alias ${arn} is not found.`);
/** Creates the error for a key whose custom key store is not connected. */
export const keyUnavailable = (arn: string): ServiceError => invalidState(`${arn} is unavailable.`);
/** Creates the error for the use of a disabled key. */
export const disabled = (arn: string): ServiceError =>
  new ServiceError('DisabledException', `${arn} is disabled.`);
/** The error for aliases `alias/aws/...`. */
export const reservedAlias = silent('NotAuthorizedException');
/** Every decryption failure gets this error, so that it does not reveal the cause. */
export const invalidCiphertext = silent('InvalidCiphertextException');
export const invalidMarker = silent('InvalidMarkerException');
export const storeNotFound = silent('CustomKeyStoreNotFoundException');
export const clusterNotFound = silent('CloudHsmClusterNotFoundException');
/** The error for an import token that was never issued, or was issued for another key. */
export const foreignImportToken = silent('InvalidImportTokenException');
export const invalidGrantToken = silent('InvalidGrantTokenException');
/** The error for operations that keys of this spec do not support. */
export const notForKeySpec = silent('UnsupportedOperationException');
export const invalidSignature = silent('KMSInvalidSignatureException');
export const invalidMac = silent('KMSInvalidMacException');
/** The error of DeriveSharedSecret if the given key is not a public key, or is on another curve. */
export const invalidPeerKey = silent('ValidationException');
export const noPolicyDocument = silent('MalformedPolicyDocumentException');
/** Creates the error for a ciphertext that belongs to a different key than the request names. */
export const incorrectKey = (): ServiceError =>
  new ServiceError(
    'IncorrectKeyException',
    'The key ID in the request does not identify a CMK that can perform this operation.',
  );
/** Creates the error by which AWS reports a successful dry run. */
export const dryRunSucceeded = (): ServiceError =>
  new ServiceError(
    'DryRunOperationException',
    'The request would have succeeded, but the DryRun option is set.',
  );
export { validationError };
