/**
 * Parses the attestation documents of Nitro Enclaves and NitroTPM. A document is CBOR, signed as COSE_Sign1
 * (RFC 9052, section 4.2). recipients.ts verifies the signature.
 *
 * Source of the members and their bounds: Nitro Enclaves user guide, "Verifying the root of trust"; EC2 user
 * guide, "Validate a NitroTPM Attestation Document".
 */
import { decode, encode } from 'cborg';

const ES384 = -35;
const COSE_SIGN1_TAG = 18;
const ALGORITHM = 1;
const MAX_CERTIFICATE = 1024;
const MAX_CERTIFICATES = 8;
const MAX_PCR = 31;
const PCR_SIZES: readonly number[] = [32, 48, 64];

export interface AttestationDocument {
  readonly moduleId: string;
  readonly platform: 'enclave' | 'nitro-tpm';
  /** Platform configuration registers by number. */
  readonly pcrs: ReadonlyMap<number, Uint8Array>;
  /** The certificate chain in DER, from the root to the certificate that signed the document. */
  readonly certificates: readonly Uint8Array[];
  /** The public key that the enclave or instance supplied. Its format is not checked here. */
  readonly publicKey: Uint8Array | undefined;
}

export interface SignedDocument {
  readonly document: AttestationDocument;
  /** The bytes that the signature covers. */
  readonly signed: Uint8Array;
  /** ECDSA with P-384 and SHA-384, as two integers of 48 bytes. */
  readonly signature: Uint8Array;
}

/** An attestation document was rejected. The message gives the reason. */
export class InvalidDocument extends Error {
  override readonly name = 'InvalidDocument';
}

/** Parses a document without verifying any signature. Throws InvalidDocument if it is malformed. */
export function parseDocument(bytes: Uint8Array): SignedDocument {
  const outer = decoded(bytes);
  if (!Array.isArray(outer) || outer.length !== 4)
    throw new InvalidDocument('it is not a COSE_Sign1 message');
  const [header, , payload, signature] = outer.map(bytesOf);
  if (header === undefined || payload === undefined || signature === undefined)
    throw new InvalidDocument('it is not a COSE_Sign1 message');
  if (mapOf(decoded(header), 'its header').get(ALGORITHM) !== ES384)
    throw new InvalidDocument('it is not signed with ES384');
  const signed = encode(['Signature1', header, new Uint8Array(0), payload]);
  return { document: contentOf(mapOf(decoded(payload), 'its content')), signed, signature };
}

function decoded(bytes: Uint8Array): unknown {
  try {
    return decode(bytes, {
      useMaps: true,
      rejectDuplicateMapKeys: true,
      rejectInvalidUtf8: true,
      tags: { [COSE_SIGN1_TAG]: (content) => content() },
    });
  } catch {
    throw new InvalidDocument('it is not CBOR');
  }
}

const bytesOf = (value: unknown): Uint8Array | undefined => (value instanceof Uint8Array ? value : undefined);

function mapOf(value: unknown, what: string): ReadonlyMap<unknown, unknown> {
  if (!(value instanceof Map)) throw new InvalidDocument(`${what} is not a map`);
  return value;
}

function contentOf(content: ReadonlyMap<unknown, unknown>): AttestationDocument {
  const moduleId = content.get('module_id');
  if (typeof moduleId !== 'string' || moduleId === '') throw new InvalidDocument('it has no module_id');
  if (content.get('digest') !== 'SHA384') throw new InvalidDocument('its digest is not SHA384');
  const isEnclave = content.has('pcrs');
  return {
    moduleId,
    platform: isEnclave ? 'enclave' : 'nitro-tpm',
    pcrs: registersIn(mapOf(content.get(isEnclave ? 'pcrs' : 'nitrotpm_pcrs'), 'its list of registers')),
    certificates: certificatesIn(content),
    publicKey: bytesOf(content.get('public_key')),
  };
}

function registersIn(registers: ReadonlyMap<unknown, unknown>): ReadonlyMap<number, Uint8Array> {
  const found = new Map<number, Uint8Array>();
  for (const [number, value] of registers) {
    const register = bytesOf(value);
    const isNumber = typeof number === 'number' && Number.isInteger(number) && number >= 0;
    if (!isNumber || number > MAX_PCR || register === undefined || !PCR_SIZES.includes(register.length))
      throw new InvalidDocument('it has an invalid register');
    found.set(number, register);
  }
  return found;
}

function certificatesIn(content: ReadonlyMap<unknown, unknown>): readonly Uint8Array[] {
  const bundle = content.get('cabundle');
  if (!Array.isArray(bundle) || bundle.length < 1 || bundle.length >= MAX_CERTIFICATES)
    throw new InvalidDocument('it has no chain of certificates');
  return [...bundle, content.get('certificate')].map((certificate) => {
    const der = bytesOf(certificate);
    if (der === undefined || der.length < 1 || der.length > MAX_CERTIFICATE)
      throw new InvalidDocument('it has an invalid certificate');
    return der;
  });
}
