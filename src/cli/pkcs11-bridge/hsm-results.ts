import type { HsmErrorCode } from '@lockholm/keys/hsm/protocol/errors';
import type { results } from '@lockholm/keys/pkcs11/constants';

/**
 * The return value of PKCS #11 for each error code of an HSM. For the key of an operation, `not-found` is
 * CKR_KEY_HANDLE_INVALID.
 */
export const pkcs11Results: Readonly<Record<HsmErrorCode, keyof typeof results>> = {
  state: 'CKR_DEVICE_ERROR',
  'not-allowed': 'CKR_ACTION_PROHIBITED',
  'not-found': 'CKR_OBJECT_HANDLE_INVALID',
  exists: 'CKR_FUNCTION_FAILED',
  'wrong-credential': 'CKR_PIN_INCORRECT',
  'user-not-found': 'CKR_FUNCTION_FAILED',
  'too-many-tries': 'CKR_PIN_LOCKED',
  'user-logged-in': 'CKR_USER_ALREADY_LOGGED_IN',
  'invalid-ciphertext': 'CKR_ENCRYPTED_DATA_INVALID',
  'wrapped-key': 'CKR_WRAPPED_KEY_INVALID',
  'not-extractable': 'CKR_KEY_UNEXTRACTABLE',
  'key-usage': 'CKR_KEY_FUNCTION_NOT_PERMITTED',
  'members-down': 'CKR_DEVICE_ERROR',
  refused: 'CKR_ARGUMENTS_BAD',
  busy: 'CKR_FUNCTION_FAILED',
  full: 'CKR_DEVICE_MEMORY',
  tampered: 'CKR_DEVICE_ERROR',
  internal: 'CKR_GENERAL_ERROR',
  device: 'CKR_DEVICE_ERROR',
  unavailable: 'CKR_DEVICE_ERROR',
  untrusted: 'CKR_DEVICE_ERROR',
  'attribute-type': 'CKR_ATTRIBUTE_TYPE_INVALID',
  'attribute-value': 'CKR_ATTRIBUTE_VALUE_INVALID',
  'attribute-read-only': 'CKR_ATTRIBUTE_READ_ONLY',
  'template-incomplete': 'CKR_TEMPLATE_INCOMPLETE',
  'template-inconsistent': 'CKR_TEMPLATE_INCONSISTENT',
  prohibited: 'CKR_ACTION_PROHIBITED',
  mechanism: 'CKR_MECHANISM_INVALID',
  'mechanism-parameter': 'CKR_MECHANISM_PARAM_INVALID',
  'key-type': 'CKR_KEY_TYPE_INCONSISTENT',
  'key-size': 'CKR_KEY_SIZE_RANGE',
  curve: 'CKR_CURVE_NOT_SUPPORTED',
  'not-wrappable': 'CKR_KEY_NOT_WRAPPABLE',
  'data-length': 'CKR_DATA_LEN_RANGE',
  'ciphertext-length': 'CKR_ENCRYPTED_DATA_LEN_RANGE',
  'invalid-signature': 'CKR_SIGNATURE_INVALID',
  'signature-length': 'CKR_SIGNATURE_LEN_RANGE',
  'needs-approval': 'CKR_FUNCTION_REJECTED',
};
